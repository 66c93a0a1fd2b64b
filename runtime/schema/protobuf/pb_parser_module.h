// SPDX-License-Identifier: Apache-2.0
//
// The C interface of the parser module (pb_parser_module.cc), the only code that uses libprotobuf.
#ifndef LEAT_SCHEMA_PROTOBUF_PB_PARSER_MODULE_H
#define LEAT_SCHEMA_PROTOBUF_PB_PARSER_MODULE_H

#include <stddef.h>

struct pb_module_file {
    const void *p;
    size_t n;
    bool binary; // a serialized FileDescriptorProto instead of .proto text
};

// The results, each a serialized FileDescriptorProto.
enum pb_module_output {
    // The root file as written: type names are not resolved, and each option is an
    // `uninterpreted_option`. Only the entry that `map<K, V>` implies has `map_entry` set.
    PB_OUTPUT_SOURCE,
    // A validated file with resolved names. Imports come first, and the root file last.
    PB_OUTPUT_LINKED,
};

struct pb_module_call {
    struct pb_module_file root;
    size_t names_max; // limit on the declarations of all files
    size_t files_max;
    // Finds an import. The module itself has google/protobuf/*. NULL: only parse the root file.
    bool (*find)(void *arg, const char *path, struct pb_module_file *out);
    void (*emit)(void *arg, enum pb_module_output what, const void *p, size_t n);
    void *arg;
    char error[400];
};

// Returns false with a message in `error`. May be called from several threads.
typedef bool pb_module_compile(struct pb_module_call *call);

#endif
