#include "synod/apps/store/gateway/json_arguments.hpp"

#include "synod/actors/role/machine/command_table.hpp"
#include "synod/apps/library/encoding.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>

namespace synod {

namespace {

/// Writes JSON values as `encoding::write` writes the values of their types. Throws `decode_error`.
class json_encoder {
public:
  using json = nlohmann::json;
  using facts = encoding::type_facts;
  using kind = facts::kind;

  /// Returns whether an argument is meant as JSON. Malformed JSON counts too, or it could pass for a binary value.
  static bool is_json(const facts& type, std::string_view text) {
    if (type.what == kind::optional)
      return is_json(type.parts[0](), text);
    constexpr kind compound[] = {kind::variant, kind::array, kind::tuple, kind::structure, kind::list, kind::set, kind::multiset};
    if (!std::ranges::contains(compound, type.what))
      return false;
    constexpr std::string_view spaces = " \t\r\n";
    auto is_control = [&](char byte) { return static_cast<uint8_t>(byte) < ' ' && spaces.find(byte) == spaces.npos; };
    auto first = text.find_first_not_of(spaces);
    return first != text.npos && (text[first] == '[' || text[first] == '{') && std::ranges::none_of(text, is_control);
  }

  /// All results together may exceed their JSON texts by `spare_bytes`.
  explicit json_encoder(size_t spare_bytes) : bytes_left_{spare_bytes} {}

  std::string encode(const facts& type, std::string_view text) try {
    if (text.size() > json_bytes_left_)
      throw decode_error{"the JSON of one command is larger than the limit of 1 MiB"};
    json_bytes_left_ -= text.size();
    bytes_left_ += text.size();
    write(type, json::parse(text), 0);
    bytes_left_ -= to_.bytes.size();
    return std::exchange(to_.bytes, {});
  } catch (const json::exception& why) {
    throw decode_error{"invalid JSON: " + excerpt(why.what(), 2 * max_quoted_bytes)};
  }

private:
  struct struct_fields {
    std::unique_ptr<const std::string[]> names;
    std::vector<std::string> initial_bytes;
  };

  static void expect(bool matches, const facts& type, const json& found) {
    if (!matches)
      throw decode_error{fmt::format("expected {}, found {}", type.shape(),
                                     found.is_array()    ? fmt::format("an array of length {}", found.size())
                                     : found.is_object() ? "an object"
                                                         : excerpt(found.dump()))};
  }

  /// `depth` counts the enclosing arrays and objects.
  void write(const facts& type, const json& value, size_t depth) {
    if (depth > encoding::reader::max_command_depth)
      throw decode_error{"more than 64 arrays and objects are nested"};
    write_value(type, value, depth);
    if (to_.bytes.size() > bytes_left_) // The initial values of omitted fields can be much larger than the JSON.
      throw decode_error{"the encoded command is larger than command-limit"};
  }

  void write_value(const facts& type, const json& value, size_t depth) {
    switch (type.what) {
      case kind::codec:
        throw decode_error{"a type with its own codec has no JSON form"};
      case kind::boolean:
        expect(value.is_boolean() || value == 0 || value == 1, type, value);
        return to_.number(value == true || value == 1);
      case kind::unsigned_integer:
        expect(value.is_number_unsigned() && value.get<uint64_t>() <= UINT64_MAX >> (64 - type.size), type, value);
        return to_.number(value.get<uint64_t>());
      case kind::signed_integer: {
        auto max = INT64_MAX >> (64 - type.size);
        expect(value.is_number_unsigned() ? value.get<uint64_t>() <= static_cast<uint64_t>(max)
                                          : value.is_number_integer() && value.get<int64_t>() >= -max - 1,
               type, value);
        return encoding::write(to_, value.get<int64_t>());
      }
      case kind::real:
        expect(value.is_number(), type, value);
        return encoding::write(to_, value.get<double>());
      case kind::bytes:
        expect(value.is_string(), type, value);
        return to_.text(value.get_ref<const std::string&>());
      case kind::enumeration:
      case kind::duration:
      case kind::time_point:
        return write(type.parts[0](), value, depth);
      case kind::optional:
        to_.number(!value.is_null());
        return value.is_null() ? void() : write(type.parts[0](), value, depth);
      case kind::variant:
        expect(value.is_array() && value.size() == 2 && value[0].is_number_unsigned()
                 && value[0].get<uint64_t>() < type.part_count,
               type, value);
        to_.number(value[0].get<uint64_t>());
        return write(type.parts[value[0].get<uint64_t>()](), value[1], depth + 1);
      case kind::structure:
        return write_struct(type, value, depth + 1);
      default:
        return value.is_object() ? write_map(type, value, depth + 1) : write_elements(type, value, depth + 1);
    }
  }

  void write_elements(const facts& type, const json& all, size_t depth) {
    auto is_tuple = type.what == kind::tuple, has_fixed_size = is_tuple || type.what == kind::array;
    expect(all.is_array() && (!has_fixed_size || all.size() == (is_tuple ? type.part_count : type.size)), type, all);
    if (!is_tuple || all.empty())
      to_.number(has_fixed_size ? 0 : all.size());
    for (size_t i = 0; i < all.size(); ++i)
      write(type.parts[is_tuple ? i : 0](), all[i], depth);
  }

  void write_map(const facts& type, const json& object, size_t depth) {
    expect(type.what == kind::set || type.what == kind::multiset, type, object);
    auto& entry = type.parts[0]();
    expect(entry.what == kind::tuple && entry.part_count == 2 && entry.parts[0]().what == kind::bytes, type, object);
    to_.number(object.size());
    for (auto& member : object.items()) {
      to_.text(member.key());
      write(entry.parts[1](), member.value(), depth);
    }
  }

  void write_struct(const facts& type, const json& object, size_t depth) {
    expect(object.is_object() || (object.is_null() && type.part_count == 0), type, object); // Results have nil for `monostate`.
    auto& fields = fields_of(type);
    auto* names = fields.names.get();
    size_t count = 0; // Omitted fields at the end stay omitted, because the version in use may lack them.
    for (auto& member : object.items()) {
      auto index = static_cast<size_t>(std::find(names, names + type.part_count, member.key()) - names);
      if (index == type.part_count)
        throw decode_error{"the struct has no field '" + excerpt(member.key()) + "'"};
      count = std::max(count, index + 1);
    }
    to_.number(count);
    for (size_t i = 0; i < count; ++i)
      if (auto given = object.find(names[i]); given != object.end())
        write(type.parts[i](), *given, depth);
      else
        to_.bytes += fields.initial_bytes[i];
  }

  const struct_fields& fields_of(const facts& type) {
    auto [known, is_new] = structs_.try_emplace(&type);
    auto& fields = known->second;
    if (is_new && type.part_count > 0) {
      fields.names.reset(type.make_field_names());
      fields.initial_bytes.resize(type.part_count);
      type.encode_initial_fields(fields.initial_bytes.data());
    }
    return fields;
  }

  encoding::writer to_;
  size_t bytes_left_;
  size_t json_bytes_left_ = max_json_argument_bytes;
  std::map<const facts*, struct_fields> structs_;
};

} // namespace

std::vector<std::string> translate_json_arguments(const encoding::type_facts& type, arguments command, size_t spare_bytes) {
  auto has_fields = type.what == json_encoder::kind::structure || type.what == json_encoder::kind::tuple;
  std::vector<std::string> translated;
  json_encoder encoder{spare_bytes};
  for (size_t i = 1; i < command.size() && i <= (has_fields ? type.part_count : 1); ++i)
    if (auto& field = has_fields ? type.parts[i - 1]() : type; json_encoder::is_json(field, command[i]))
      try {
        if (translated.empty())
          translated.assign(command.begin(), command.end());
        translated[i] = encoder.encode(field, command[i]);
      } catch (const decode_error& why) {
        throw decode_error{fmt::format("argument {}: {}", i, why.what())};
      }
  return translated;
}

} // namespace synod
