// SPDX-License-Identifier: Apache-2.0
//
// Software prefetching for SQLite's page cache. A binary search in a cold page waits for memory at
// each comparison. Loading the page when it is fetched makes those waits overlap.
#include "runtime/db/db_page_prefetch.h"

#include <sqlite3.h>
#include <stdint.h>

#include "runtime/base/failpoint.h"

enum { RECENT_PAGES = 256, LINE_BYTES = 64, HEADER_BYTES = 200, PAGE_BYTES_MAX = 4096 };

static sqlite3_pcache_page *(*fetch_below)(sqlite3_pcache *cache, unsigned number, int creates);

// A direct-mapped set of the pages that are probably in the CPU's cache. They are only compared.
static thread_local const void *recent[RECENT_PAGES];

static void prefetch(const char *p, uintptr_t n)
{
    for (uintptr_t i = 0; i < n; i += LINE_BYTES)
        __builtin_prefetch(p + i);
    __asm__ volatile(""); // without an effect, the compiler would delete the call
}

static sqlite3_pcache_page *fetch(sqlite3_pcache *cache, unsigned number, int creates)
{
    sqlite3_pcache_page *page = fetch_below(cache, number, creates);

    if (page == NULL || recent[number % RECENT_PAGES] == page)
        return page;
    recent[number % RECENT_PAGES] = page;
    // SQLite puts `page` right after the data. With another layout, only speed would differ.
    uintptr_t n = (uintptr_t)page - (uintptr_t)page->pBuf;

    prefetch(page->pExtra, HEADER_BYTES);
    prefetch(page->pBuf, n <= PAGE_BYTES_MAX ? n : 0);
    return page;
}

void page_prefetch_configure(void)
{
    sqlite3_pcache_methods2 methods;

    if (!fast_path("page_prefetch") ||
        sqlite3_config(SQLITE_CONFIG_GETPCACHE2, &methods) != SQLITE_OK)
        return;
    fetch_below = methods.xFetch;
    methods.xFetch = fetch;
    (void)sqlite3_config(SQLITE_CONFIG_PCACHE2, &methods);
}
