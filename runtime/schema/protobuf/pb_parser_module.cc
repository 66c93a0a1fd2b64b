// SPDX-License-Identifier: Apache-2.0
//
// Parses and links .proto files with libprotobuf. The library has only a C++ interface, so this
// file is built as a shared module, which leat embeds and loads on first use (pb_parser.c).
//
// The library recurses without a limit and has quadratic checks, so sizes are checked first.
// Like Confluent's registry, the module accepts options that no import declares.
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <set>

#include "runtime/schema/protobuf/pb_parser_module.h"

using namespace google::protobuf;
using std::string;

// Protobuf 22 moved to Abseil's strings and logging, and renamed the hook for errors.
#if GOOGLE_PROTOBUF_VERSION >= 4022000
#include <absl/log/globals.h>
#define RECORD_ERROR RecordError
using Text = absl::string_view;

// Nothing else in the process uses Abseil, so its log stays off.
struct QuietLog {
    QuietLog()
    {
        absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
    }
};
#else
#define RECORD_ERROR AddError
using Text = const string &;
using QuietLog = LogSilencer;
#endif

namespace
{

const int NESTING_MAX = 30, NAME_BYTES_MAX = 200, RANGES_MAX = 1000, META_EXTENSION = 1088;
const size_t FULL_NAME_BYTES_MAX = 1000;
const size_t OPTIONS_MAX = 20000, INPUT_MIB_MAX = 8; // of a file and all its imports
const char ROOT_NAME[] = "default";                  // as in Confluent's registry
const char EDITIONS[] =
    "Protobuf Editions are not supported: use syntax = \"proto3\" or \"proto2\"";

// Keeps the first error of a file, from the tokenizer, the parser or the linker.
struct Errors : io::ErrorCollector, DescriptorPool::ErrorCollector {
    compiler::SourceLocationTable places;
    string first;

    bool fail(const string &text)
    {
        if (first.empty())
            first = text;
        return false;
    }

    void RECORD_ERROR(int line, io::ColumnNumber column, Text text) override
    {
        fail("line " + std::to_string(line + 1) + ", column " + std::to_string(column + 1) + ": " +
             string(text));
    }

    void RECORD_ERROR(Text, Text element, const Message *at, ErrorLocation where,
                      Text text) override
    {
        int line, column;

        if (places.Find(at, where, &line, &column))
            RECORD_ERROR(line, column, text);
        else
            fail(string(element) + ": " + string(text));
    }
};

bool check_tokens(const pb_module_file &in, Errors &errors)
{
    io::ArrayInputStream stream(in.p, (int)in.n);
    io::Tokenizer tokens(&stream, &errors);
    int depth = 0;

    for (bool first = true; tokens.Next() && errors.first.empty(); first = false) {
        const io::Tokenizer::Token &t = tokens.current();

        if (first && t.text == "edition")
            errors.RECORD_ERROR(t.line, t.column, EDITIONS);
        // Angle brackets in an option need not be balanced; add_meta() limits their depth.
        if (t.text == "{" && ++depth > NESTING_MAX)
            errors.RECORD_ERROR(t.line, t.column,
                                "nested more than " + std::to_string(NESTING_MAX) + " levels deep");
        if (t.text == "}" && depth > 0)
            depth--;
    }
    return errors.first.empty();
}

// After an error the parser skips blocks by rules of its own, so the input ends at the first error.
struct Input : io::ZeroCopyInputStream {
    io::ArrayInputStream array;
    const Errors &errors;

    Input(const string &s, const Errors &e) : array(s.data(), (int)s.size(), 256), errors(e)
    {
    }

    bool Next(const void **data, int *size) override
    {
        return errors.first.empty() && array.Next(data, size);
    }

    void BackUp(int n) override
    {
        array.BackUp(n);
    }
    bool Skip(int n) override
    {
        return array.Skip(n);
    }
    int64_t ByteCount() const override
    {
        return array.ByteCount();
    }
};

// Moves the messages that maps and groups imply to the end. Message indexes do not count them.
void move_implied_last(DescriptorProto &m)
{
    std::set<string> groups;

    for (const auto &f : m.field())
        if (f.type() == FieldDescriptorProto::TYPE_GROUP)
            groups.insert(f.type_name());
    std::stable_partition(m.mutable_nested_type()->pointer_begin(),
                          m.mutable_nested_type()->pointer_end(), [&](const DescriptorProto *n) {
                              return !n->options().map_entry() && groups.count(n->name()) == 0;
                          });
    for (auto &n : *m.mutable_nested_type())
        move_implied_last(n);
}

// Calls `visit` for a file and for each declaration in it.
template <typename F> void walk(Message &m, const F &visit)
{
    std::vector<const FieldDescriptor *> fields;

    visit(m);
    m.GetReflection()->ListFields(m, &fields);
    for (const FieldDescriptor *f : fields)
        if (f->is_repeated() && f->message_type() != nullptr)
            for (int i = 0; i < m.GetReflection()->FieldSize(m, f); i++)
                walk(*m.GetReflection()->MutableRepeatedMessage(&m, f, i), visit);
}

using OptionList = MutableRepeatedFieldRef<UninterpretedOption>;

// Returns the uninterpreted options. In newer versions, clearing the message invalidates the list.
OptionList list_of(Message &options)
{
    return options.GetReflection()->GetMutableRepeatedFieldRef<UninterpretedOption>(
        &options, options.GetDescriptor()->FindFieldByName("uninterpreted_option"));
}

// Calls `visit` with each options message and its list of uninterpreted options.
template <typename F> void walk_options(FileDescriptorProto &file, const F &visit)
{
    walk(file, [&](Message &m) {
        const FieldDescriptor *f = m.GetDescriptor()->FindFieldByName("options");

        if (f == nullptr || !m.GetReflection()->HasField(m, f))
            return;
        Message &options = *m.GetReflection()->MutableMessage(&m, f);
        visit(options, list_of(options));
    });
}

// Confluent's registry writes a map as a message with `option map_entry = true`, which newer parsers
// refuse. So the parser sees that option under another name of the same length.
const char MAP_ENTRY[] = "map_entry", HIDDEN_MAP_ENTRY[] = "_leat_map";

string hide_map_entries(const pb_module_file &in, Errors &errors)
{
    string text((const char *)in.p, in.n);

    if (text.find(MAP_ENTRY) == string::npos)
        return text;

    io::ArrayInputStream stream(in.p, (int)in.n, 1); // so it is read to one byte after the token
    io::Tokenizer tokens(&stream, &errors);
    for (bool in_option = false; tokens.Next();) {
        const string &token = tokens.current().text, &before = tokens.previous().text;

        if (in_option && token == MAP_ENTRY)
            text.replace(text.rfind(token, size_t(stream.ByteCount()) - token.size()), token.size(),
                         HIDDEN_MAP_ENTRY);
        in_option = token == "option" && (before == "{" || before == "}" || before == ";");
    }
    return text;
}

void restore_map_entry(Message &options, const OptionList &)
{
    walk(options, [](Message &m) {
        auto *name = dynamic_cast<UninterpretedOption::NamePart *>(&m);

        if (name != nullptr && !name->is_extension() && name->name_part() == HIDDEN_MAP_ENTRY)
            name->set_name_part(MAP_ENTRY);
    });
}

bool parse(const pb_module_file &in, FileDescriptorProto &file, Errors &errors)
{
    if (in.binary && !file.ParseFromArray(in.p, (int)in.n))
        return errors.fail("neither .proto text nor a FileDescriptorProto in base64");
    if (in.binary)
        return file.syntax() != "editions" || errors.fail(EDITIONS);
    if (!check_tokens(in, errors))
        return false;

    string text = hide_map_entries(in, errors);
    Input stream(text, errors);
    io::Tokenizer tokens(&stream, &errors);
    compiler::Parser parser;
    parser.RecordErrorsTo(&errors);
    parser.RecordSourceLocationsTo(&errors.places);
    if (!parser.Parse(&tokens, &file) || !errors.first.empty())
        return errors.fail("invalid .proto text");
    walk_options(file, restore_map_entry);
    for (auto &m : *file.mutable_message_type())
        move_implied_last(m);
    return true;
}

// Serializes an option such as confluent.field_meta, whether or not the file imports its type.
bool add_meta(const UninterpretedOption &o, string &out)
{
    static const Message *const prototype = [] {
        static const char text[] = "syntax = 'proto3'; message Meta { string doc = 1; "
                                   "repeated Param params = 2; repeated string tags = 3; "
                                   "repeated Rule rules = 4; } message Rule { string name = 1; "
                                   "string doc = 2; string expr = 3; string sql = 4; } "
                                   "message Param { string key = 1; string value = 2; }";
        FileDescriptorProto file;
        Errors errors;

        parse({text, sizeof text - 1, false}, file, errors);
        file.set_name("meta");
        static auto *pool = new DescriptorPool;
        static auto *factory = new DynamicMessageFactory;
        return factory->GetPrototype(pool->BuildFile(file)->message_type(0));
    }();
    std::unique_ptr<Message> meta(prototype->New());
    TextFormat::Parser parser;
    const string &part = o.name(o.name_size() - 1).name_part();

    parser.SetRecursionLimit(NESTING_MAX);
    if (part == "doc" || part == "tags")
        meta->GetReflection()
            ->MutableUnknownFields(meta.get())
            ->AddLengthDelimited(part == "doc" ? 1 : 3, o.string_value());
    else if (!parser.ParseFromString(o.name_size() == 1 ? o.aggregate_value()
                                                        : part + "{" + o.aggregate_value() + "}",
                                     meta.get()))
        return false;
    return meta->AppendToString(&out);
}

// Leaves only the standard options for the linker to interpret.
void drop_custom_options(Message &options, const OptionList &list)
{
    static const std::set<string> metas = {"confluent.file_meta", "confluent.message_meta",
                                           "confluent.field_meta", "confluent.enum_meta",
                                           "confluent.enum_value_meta"};
    UninterpretedOption scratch;
    string meta;
    bool has_meta = false;
    int kept = 0;

    for (int i = 0; i < list.size(); i++) {
        const UninterpretedOption &o = list.Get(i, &scratch);
        const string &name = o.name(0).name_part();

        if (metas.count(name.substr(name[0] == '.')) != 0)
            has_meta |= add_meta(o, meta);
        else if (!o.name(0).is_extension() && options.GetDescriptor()->FindFieldByName(name))
            list.SwapElements(i, kept++);
    }
    while (list.size() > kept)
        list.RemoveLast();
    if (has_meta)
        options.GetReflection()->MutableUnknownFields(&options)->AddLengthDelimited(META_EXTENSION,
                                                                                    meta);
}

// Adds the values in a serialized message to `n`, without building it: two bytes of input can stand
// for a message with room for thousands of fields. Returns false if the message is invalid.
bool count_values(const Descriptor &type, const UnknownFieldSet &set, int depth, size_t &n)
{
    const int FIELDS_PER_VALUE = 64;

    n += size_t(type.field_count()) / FIELDS_PER_VALUE;
    if (depth > NESTING_MAX || type.options().message_set_wire_format())
        return false;
    for (int i = 0; i < set.field_count() && n <= OPTIONS_MAX; i++) {
        const UnknownField &value = set.field(i);
        const FieldDescriptor *f = type.FindFieldByNumber(value.number());
        bool is_run = value.type() == UnknownField::TYPE_LENGTH_DELIMITED;
        UnknownFieldSet inner;

        if (f == nullptr)
            f = type.file()->pool()->FindExtensionByNumber(&type, value.number());
        n += f != nullptr && is_run && f->is_packable() ? value.length_delimited().size() : 1;
        if (f == nullptr || f->message_type() == nullptr)
            continue;
        if (is_run && !inner.ParseFromString(value.length_delimited()))
            return false;
        if (!count_values(*f->message_type(),
                          value.type() == UnknownField::TYPE_GROUP ? value.group() : inner,
                          depth + 1, n))
            return false;
    }
    return true;
}

// Rewrites the options of a compiled file as uninterpreted ones, whose identifier is their text.
// `prototype` knows the file's custom options.
void spell_options(const Message &prototype, Message &options)
{
    std::unique_ptr<Message> all(prototype.New());
    std::vector<const FieldDescriptor *> fields;
    TextFormat::Printer printer;

    printer.SetSingleLineMode(true);
    printer.SetHideUnknownFields(true);
    if (all->ParsePartialFromString(options.SerializeAsString()))
        all->GetReflection()->ListFields(*all, &fields);
    options.Clear();
    for (const FieldDescriptor *f : fields) {
        int n = f->is_repeated() ? all->GetReflection()->FieldSize(*all, f) : 1;

        for (int i = 0; i < n; i++) {
            UninterpretedOption o;
            string text;

            printer.PrintFieldValueToString(*all, f, f->is_repeated() ? i : -1, &text);
            o.add_name()->set_name_part(f->is_extension() ? f->full_name() : f->name());
            o.mutable_name(0)->set_is_extension(f->is_extension());
            o.set_identifier_value(f->message_type() != nullptr ? "{ " + text + "}" : text);
            list_of(options).Add(o);
        }
    }
}

// `closed` is 1 if a range includes its end.
bool overlap(std::vector<std::pair<int, int>> &ranges, int64_t closed)
{
    std::sort(ranges.begin(), ranges.end());
    for (size_t i = 1; i < ranges.size(); i++)
        if (ranges[i].first < ranges[i - 1].second + closed)
            return true;
    return false;
}

// The linker would report every pair of overlapping ranges, and every field in each of them.
bool has_overlapping_ranges(const DescriptorProto &m)
{
    std::vector<std::pair<int, int>> all;

    for (const auto &r : m.reserved_range())
        all.emplace_back(r.start(), r.end());
    for (const auto &r : m.extension_range())
        all.emplace_back(r.start(), r.end());
    return overlap(all, 0);
}

bool has_overlapping_ranges(const EnumDescriptorProto &en)
{
    std::vector<std::pair<int, int>> all;

    for (const auto &r : en.reserved_range())
        all.emplace_back(r.start(), r.end());
    return overlap(all, 1);
}

template <typename Messages> size_t longest_full_name(const Messages &messages)
{
    size_t longest = 0;

    for (const DescriptorProto &m : messages)
        longest = std::max(longest, 1 + m.name().size() + longest_full_name(m.nested_type()));
    return longest;
}

// Returns the JSON name of a field without the option json_name.
string default_json_name(const string &name)
{
    string json;

    for (size_t i = 0; i < name.size(); i++)
        if (name[i] != '_')
            json += i > 0 && name[i - 1] == '_' ? char(toupper(uint8_t(name[i]))) : name[i];
    return json;
}

string lower_case(string s)
{
    for (char &c : s)
        c = char(tolower(uint8_t(c)));
    return s;
}

// Before version 22, the linker refuses proto3 fields whose JSON names differ only in case, such as
// user_name and username. So it sees the later field, and the entry of such a map, with a suffix.
void separate_json_names(DescriptorProto &m)
{
    const string ENTRY = "Entry";
    std::set<string> folded, reserved(m.reserved_name().begin(), m.reserved_name().end());
    std::map<string, DescriptorProto *> entries;
    std::map<string, int> uses;

    for (auto &n : *m.mutable_nested_type()) {
        if (n.options().map_entry() && n.name().size() > ENTRY.size())
            entries[n.name()] = &n;
        separate_json_names(n);
    }
    for (const auto &f : m.field())
        uses[default_json_name(f.name())]++;
    for (auto &f : *m.mutable_field()) {
        string json = default_json_name(f.name()), suffix = "0leat" + std::to_string(f.number());

        if (folded.insert(lower_case(json)).second || uses[json] > 1 || reserved.count(f.name()))
            continue;
        if (!f.has_json_name())
            f.set_json_name(json);
        f.set_name(f.name() + suffix);

        auto entry = entries.find(f.type_name().substr(f.type_name().rfind('.') + 1));
        if (entry != entries.end())
            for (string *name : {f.mutable_type_name(), entry->second->mutable_name()})
                name->insert(name->size() - ENTRY.size(), suffix);
    }
}

// Undoes separate_json_names in a linked message.
void restore_names(DescriptorProto &m, const DescriptorProto &original)
{
    m.set_name(original.name());
    for (int i = 0; i < m.field_size(); i++) {
        FieldDescriptorProto &f = *m.mutable_field(i);
        const string &type = original.field(i).type_name();

        f.set_name(original.field(i).name());
        if (f.has_type_name())
            f.mutable_type_name()->replace(f.type_name().rfind('.') + 1, string::npos,
                                           type.substr(type.rfind('.') + 1));
    }
    for (int i = 0; i < m.nested_type_size(); i++)
        restore_names(*m.mutable_nested_type(i), original.nested_type(i));
}

struct Compiler {
    pb_module_call &call;
    DescriptorPool pool;
    std::set<string> started;
    size_t names = 0, n_options = 0, input_bytes = 0;

    explicit Compiler(pb_module_call &c) : call(c)
    {
    }

    void emit(pb_module_output what, FileDescriptorProto &file)
    {
        if (what == PB_OUTPUT_SOURCE)
            file.DiscardUnknownFields();

        string bytes = file.SerializePartialAsString();

        call.emit(call.arg, what, bytes.data(), bytes.size());
    }

    bool check_option_count(Errors &errors) const
    {
        return n_options <= OPTIONS_MAX ||
               errors.fail("more than " + std::to_string(OPTIONS_MAX) + " options");
    }

    bool check_sizes(FileDescriptorProto &file, Errors &errors)
    {
        size_t longest = file.package().size();
        int ranges = 0;

        walk(file, [&](Message &m) {
            const Descriptor *type = m.GetDescriptor();
            const FieldDescriptor *name = type->FindFieldByName("name");
            const auto *message = dynamic_cast<const DescriptorProto *>(&m);
            const auto *en = dynamic_cast<const EnumDescriptorProto *>(&m);

            if ((message != nullptr && has_overlapping_ranges(*message)) ||
                (en != nullptr && has_overlapping_ranges(*en)))
                errors.fail(m.GetReflection()->GetString(m, name) +
                            ": reserved or extension ranges overlap");
            names++;
            ranges += type->FindFieldByName("start") != nullptr;
            if (name != nullptr && &m != &file)
                longest = std::max(longest, m.GetReflection()->GetString(m, name).size());
        });
        if (!errors.first.empty())
            return false;
        if (longest > NAME_BYTES_MAX)
            return errors.fail("a name has more than " + std::to_string(NAME_BYTES_MAX) + " bytes");
        if (file.package().size() + longest_full_name(file.message_type()) > FULL_NAME_BYTES_MAX)
            return errors.fail("the full name of a message has more than " +
                               std::to_string(FULL_NAME_BYTES_MAX) + " bytes");
        walk_options(file,
                     [&](Message &, const OptionList &list) { n_options += size_t(list.size()); });
        if (!check_option_count(errors))
            return false;
        if (ranges > RANGES_MAX)
            return errors.fail("more than " + std::to_string(RANGES_MAX) +
                               " reserved and extension ranges");
        return names <= call.names_max ||
               errors.fail("more than " + std::to_string(call.names_max) + " declarations");
    }

    // The linker accepts these two uses of an explicit map_entry, which no `map<K, V>` stands for.
    bool check_map_entries(FileDescriptorProto &linked, Errors &errors)
    {
        walk(linked, [&](Message &m) {
            const auto *message = dynamic_cast<const DescriptorProto *>(&m);
            const auto *f = dynamic_cast<const FieldDescriptorProto *>(&m);

            if (message != nullptr && message->options().map_entry() &&
                message->oneof_decl_size() > 0)
                errors.fail(message->name() + ": a map entry cannot have a oneof: use map<K, V>");
            if (f != nullptr && f->type() == FieldDescriptorProto::TYPE_GROUP &&
                pool.FindMessageTypeByName(f->type_name().substr(1))->options().map_entry())
                errors.fail(f->name() + ": a group cannot be a map entry: use map<K, V>");
        });
        return errors.first.empty();
    }

    bool spell_all_options(FileDescriptorProto &file, Errors &errors)
    {
        DynamicMessageFactory factory;

        walk_options(file, [&](Message &options, const OptionList &) {
            const Descriptor *type = pool.FindMessageTypeByName(options.GetTypeName());
            UnknownFieldSet set;

            if (!set.ParseFromString(options.SerializePartialAsString()) ||
                !count_values(type != nullptr ? *type : *options.GetDescriptor(), set, 0,
                              n_options))
                errors.fail("the value of an option is invalid");
            if (errors.first.empty() && check_option_count(errors))
                spell_options(type != nullptr ? *factory.GetPrototype(type) : options, options);
        });
        return errors.first.empty();
    }

    bool link(FileDescriptorProto &file, Errors &errors)
    {
        FileDescriptorProto linked;

        for (const string &path : file.dependency())
            if (!import(path, errors))
                return false;

        const FileDescriptorProto original = file;
        if (GOOGLE_PROTOBUF_VERSION < 4022000 && file.syntax() == "proto3")
            for (auto &m : *file.mutable_message_type())
                separate_json_names(m);

        const FileDescriptor *built = pool.BuildFileCollectingErrors(file, &errors);
        if (built == nullptr)
            return errors.fail("invalid file");
        built->CopyTo(&linked);
        built->CopyJsonNameTo(&linked);
        if (!check_map_entries(linked, errors))
            return false;
        for (int i = 0; i < linked.message_type_size(); i++)
            restore_names(*linked.mutable_message_type(i), original.message_type(i));
        file = original;
        emit(PB_OUTPUT_LINKED, linked);
        return true;
    }

    bool load(const string &path, const pb_module_file &in, Errors &errors)
    {
        FileDescriptorProto file;
        bool root = &in == &call.root;

        if ((input_bytes += in.n) > INPUT_MIB_MAX << 20)
            return errors.fail("the file and its imports have more than " +
                               std::to_string(INPUT_MIB_MAX) + " MiB");
        if (!parse(in, file, errors))
            return false;
        file.clear_source_code_info();
        file.set_name(path);
        if (!check_sizes(file, errors))
            return false;
        if (root && (!in.binary || call.find == nullptr))
            emit(PB_OUTPUT_SOURCE, file);
        if (call.find == nullptr)
            return true;
        if (in.binary)
            walk_options(file, [](Message &, const OptionList &list) { list.Clear(); });
        else
            walk_options(file, drop_custom_options);
        if (!link(file, errors))
            return false;
        if (root && in.binary) {
            if (!spell_all_options(file, errors))
                return false;
            emit(PB_OUTPUT_SOURCE, file);
        }
        return true;
    }

    bool import(const string &path, Errors &outer)
    {
        const FileDescriptor *standard = nullptr;
        FileDescriptorProto file;
        pb_module_file in;
        Errors errors;

        if (pool.FindFileByName(path) != nullptr)
            return true;
        if (!started.insert(path).second)
            return outer.fail("\"" + path + "\" imports itself");
        if (started.size() > call.files_max)
            return outer.fail("more than " + std::to_string(call.files_max) + " imports");
        if (call.find(call.arg, path.c_str(), &in))
            return load(path, in, errors) || outer.fail(path + ": " + errors.first);
        if ((standard = DescriptorPool::generated_pool()->FindFileByName(path)) == nullptr)
            return outer.fail("import \"" + path +
                              "\" was not found: add a reference with this name");
        standard->CopyTo(&file);
        return link(file, errors) || outer.fail(path + ": " + errors.first);
    }
};

} // namespace

extern "C" __attribute__((visibility("default"))) bool leat_pb_compile(pb_module_call *call);

bool leat_pb_compile(pb_module_call *call)
{
    try {
        QuietLog quiet;
        Errors errors;

        if (Compiler(*call).load(ROOT_NAME, call->root, errors))
            return true;
        snprintf(call->error, sizeof call->error, "%s", errors.first.c_str());
    } catch (const std::exception &e) {
        snprintf(call->error, sizeof call->error, "libprotobuf failed: %s", e.what());
    }
    return false;
}
