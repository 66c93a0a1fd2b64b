// SPDX-License-Identifier: Apache-2.0
//
// A build tool that writes a database with the system tables and no rows. jobfile_open_checked
// starts from a copy of it, since SQLite loads tables much faster than it creates them.
//
//   leat_make_empty_job_file OUT
#include <errno.h>
#include <stdio.h>

#include "projections/system_tables.h"

static int write_image(const struct db_image *image, const char *path, struct err *e)
{
    FILE *f = fopen(path, "we");
    bool ok = f != NULL && fwrite(image->p, (size_t)image->n, 1, f) == 1;

    if (f != NULL)
        ok = fclose(f) == 0 && ok;
    return ok ? 0 : err_errno(e, errno, "%s", path);
}

int main(int argc, char **argv)
{
    struct db_image image = {0};
    struct err e = {0};
    struct db *db;

    if (argc != 2)
        return 2;

    int rc = db_open(&db, NULL, &(struct db_options){.mode = DB_MEMORY}, &e);
    if (rc == 0) // small pages keep the image small, since each table takes at least one
        rc = db_exec(db, "PRAGMA page_size=1024", &e);
    if (rc == 0)
        rc = system_tables_create(db, false, &e);
    if (rc == 0)
        rc = db_image(db, &image, &e);
    if (rc == 0)
        rc = write_image(&image, argv[1], &e);
    if (rc != 0)
        (void)fprintf(stderr, "%s\n", e.text);
    db_image_free(&image);
    db_close(db);
    return rc == 0 ? 0 : 1;
}
