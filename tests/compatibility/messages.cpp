#include "fixtures.hpp"

#include <cstring>
#include <map>
#include <set>
#include <typeindex>

namespace synod::fixtures {

namespace {

// -- schemas ------------------------------------------------------------------

/// Gives each field a value that depends on its name, and each list one element. In a union, the last member remains.
void fill_fields(capnp::DynamicStruct::Builder value, int depth = 0) {
  constexpr int max_depth = 5; // Some structs contain themselves.
  if (depth > max_depth)
    return;
  if (value.getSchema() == capnp::Schema::from<schema::Operations>()) {
    operation_writer operations;
    operations.command({"get", "key"});
    return operations.write(value.as<schema::Operations>());
  }
  for (auto field : value.getSchema().getFields()) {
    auto name = field.getProto().getName();
    auto simple_value = [&](capnp::Type type) -> capnp::DynamicValue::Reader {
      if (type.isText() || type.isData())
        return name;
      if (type.isVoid())
        return capnp::VOID;
      if (type.isBool())
        return true;
      return type.isEnum() ? 1 : 1 + hash_for_digest(name.cStr()) % 127;
    };
    auto type = field.getType();
    if (type.isStruct())
      fill_fields(value.init(field).as<capnp::DynamicStruct>(), depth + 1);
    else if (!type.isList())
      value.set(field, simple_value(type));
    else if (auto element = type.asList().getElementType(); !element.isStruct())
      value.init(field, 1).as<capnp::DynamicList>().set(0, simple_value(element));
    else
      fill_fields(value.init(field, 1).as<capnp::DynamicList>()[0].as<capnp::DynamicStruct>(), depth + 1);
  }
}

/// Leaves out fields with default values, so that a new field changes nothing.
std::string describe_value(const capnp::DynamicValue::Reader& value) {
  std::string text;
  if (value.getType() == capnp::DynamicValue::STRUCT) {
    auto fields = value.as<capnp::DynamicStruct>();
    for (auto field : fields.getSchema().getFields())
      if (fields.has(field, capnp::HasMode::NON_DEFAULT))
        text += describe_value(fields.get(field));
  } else if (value.getType() == capnp::DynamicValue::LIST) {
    for (auto element : value.as<capnp::DynamicList>())
      text += describe_value(element);
  } else {
    text.append(" ").append(value.getType() == capnp::DynamicValue::DATA ? view(value.as<capnp::Data>()) : kj::str(value).cStr());
  }
  return text;
}

/// Adds a line for each field and enumerant that `type` contains, at any depth. Returns a name for the type.
std::string describe_layout(capnp::Type type, std::set<std::string>& lines) {
  auto name_of = [](capnp::Schema named) -> std::string {
    return std::strchr(named.getProto().getDisplayName().cStr(), ':') + 1;
  };
  if (type.isList())
    return "list of " + describe_layout(type.asList().getElementType(), lines);
  if (type.isEnum()) {
    for (auto each : type.asEnum().getEnumerants())
      lines.insert(fmt::format("{}.{} => {}", name_of(type.asEnum()), each.getProto().getName().cStr(), each.getOrdinal()));
    return name_of(type.asEnum());
  }
  if (!type.isStruct())
    return fmt::format("type {}", static_cast<int>(type.which()));
  auto name = name_of(type.asStruct());
  if (lines.insert(name + " => struct").second)
    for (auto field : type.asStruct().getFields()) {
      auto declared = field.getProto();
      auto line = fmt::format("{}.{} => {}", name, declared.getName().cStr(), describe_layout(field.getType(), lines));
      if (declared.isSlot())
        line += fmt::format(" at {}", declared.getSlot().getOffset());
      if (declared.isSlot() && declared.getSlot().getHadExplicitDefault()) // A default changes the meaning of the stored bits.
        line += fmt::format(" default {}", kj::str(capnp::toDynamic(declared.getSlot().getDefaultValue())).cStr());
      if (declared.getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT)
        line += fmt::format(" case {}", declared.getDiscriminantValue());
      lines.insert(line);
    }
  return name;
}

template <class... Schemas>
void describe_layouts(std::set<std::string>& lines) {
  (describe_layout(capnp::Schema::from<Schemas>(), lines), ...);
}

// -- messages -----------------------------------------------------------------

/// A message with such an element never leaves its process.
template <class Element>
constexpr bool is_local =
  caf::allowed_unsafe_message_type<Element>::value
  || caf::detail::is_one_of<Element, void, tick_atom, sync_atom, lease_atom, later_atom, wake_atom, turn_atom, record_atom,
                            lead_atom, loaded_atom, peers_atom, caf::close_atom, caf::connect_atom>::value;

/// The kinds of messages of this build.
class message_kinds {
public:
  message_kinds() {
    add_interfaces<acceptor_actor, leader_actor, replica_actor, session_actor, gateway_actor, session_watcher_actor, relay_actor,
                   node_actor>();
  }

  /// Returns the types and atoms, by which an actor selects its handler.
  std::string kind_of(const caf::message& content) {
    std::string kind = "message";
    for (size_t i = 0; i < content.size(); ++i)
      kind += ' '
              + (content.content().match_element<caf::atom_value>(i) ? to_string(content.get_as<caf::atom_value>(i))
                                                                     : system.types().portable_name(content.type(i)));
    return kind;
  }

  std::string values_of(const caf::message& content) const {
    std::string text;
    for (size_t i = 0; i < content.size(); ++i) {
      auto* type = content.type(i).second;
      auto found = type ? readers_.find(*type) : readers_.end();
      text += found == readers_.end() ? ' ' + content.content().stringify(i) : describe_value(found->second(content.at(i)));
    }
    return text;
  }

  struct types_config : caf::actor_system_config {
    types_config() { register_message_types(*this); }
  } config;
  caf::actor_system system{config};
  std::map<std::string, caf::message> examples; ///< by kind
  std::set<std::string> layouts;

private:
  template <class... Actors>
  void add_interfaces() {
    (add_handlers(typename Actors::signatures{}), ...);
  }

  template <class... Inputs, class... Outputs>
  void add_handlers(caf::detail::type_list<caf::typed_mpi<Inputs, Outputs>...>) {
    (add_example(Inputs{}), ...);
    (add_example(Outputs{}), ...);
  }

  template <template <class...> class List, class... Elements>
  void add_example(List<Elements...>) {
    if constexpr (!(is_local<Elements> || ...)) {
      caf::message_builder elements;
      (elements.append(example_of(Elements{})), ...);
      auto content = elements.move_to_message();
      examples.emplace(kind_of(content), content);
    }
  }

  template <class Element>
  Element example_of(Element empty) {
    if constexpr (std::is_integral_v<Element>)
      return 300;
    else
      return empty;
  }

  template <class Schema>
  message<Schema> example_of(message<Schema>) {
    readers_[typeid(message<Schema>)] = [](const void* element) -> capnp::DynamicStruct::Reader {
      return capnp::toDynamic(**static_cast<const message<Schema>*>(element));
    };
    describe_layouts<Schema>(layouts);
    builder<Schema> example;
    fill_fields(capnp::toDynamic(*example));
    return example.finish();
  }

  std::map<std::type_index, capnp::DynamicStruct::Reader (*)(const void* element)> readers_;
};

} // namespace

void write_messages(const fixture_directory& to) {
  message_kinds kinds;
  std::vector<char> bytes;
  caf::binary_serializer sink{kinds.system, bytes};
  for (auto& [kind, content] : kinds.examples)
    require(sink(content));
  write_file(to.path / "messages", {bytes.data(), bytes.size()});
}

void read_messages(fixture_directory& from) {
  message_kinds kinds;
  auto bytes = read_file(from.path / "messages");
  for (caf::binary_deserializer source{kinds.system, bytes.data(), bytes.size()}; source.remaining() > 0;) {
    caf::message content;
    require(source(content));
    auto kind = kinds.kind_of(content);
    from.results.push_back(kind + " =>"
                           + (kinds.examples.contains(kind) ? printable(kinds.values_of(content), 80) : " unhandled"));
  }
  for (auto version = protocol_versions.oldest; version <= protocol_versions.newest; ++version)
    from.results.push_back(fmt::format("protocol {} => supported", version));
  using namespace schema;
  describe_layouts<Promise, Truncation, SegmentStart, LogExtent, Identity, KnownNodes, KnownConfigurations, Incarnation,
                   LastBackup, Crashes, ReleaseStart, ExportCheckpoint, Abstentions, StoredValue, SnapshotHead, SnapshotSessions,
                   SnapshotNotifications, SnapshotState, SnapshotEnd>(kinds.layouts);
  from.results.insert(from.results.end(), kinds.layouts.begin(), kinds.layouts.end());
}

} // namespace synod::fixtures
