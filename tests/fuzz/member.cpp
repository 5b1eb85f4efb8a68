// Fuzzes the acceptor, leader, replica and relay of one node with well-formed messages from members that send nonsense. Paxos
// does not tolerate lies, so a role may stop with the name of a broken invariant, or because a decided batch needs another
// engine. Any other stop, a memory error or a hang is a finding.
#include "harness.hpp"
#include "test_environment.hpp"

#include "synod/actors/client/client.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/apps/library/roles/relay.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"
#include "synod/apps/store/with_gateway.hpp"
#include "synod/apps/store/with_store.hpp"

#include <fuzzer/FuzzedDataProvider.h>

#include <cstdlib>
#include <iostream>

namespace {

using namespace synod;

/// Mostly small, so that ballots, slots and node ids match those of the roles.
uint64_t any_number(FuzzedDataProvider& input) {
  auto first = input.ConsumeIntegral<uint8_t>();
  return first < 240 ? first % 5 : first < 248 ? UINT64_MAX - first % 4 : input.ConsumeIntegral<uint64_t>();
}

capnp::DynamicValue::Reader any_value(capnp::Type type, FuzzedDataProvider& input) {
  auto number = any_number(input);
  switch (type.which()) {
    case capnp::schema::Type::VOID:
      return capnp::VOID;
    case capnp::schema::Type::BOOL:
      return number % 2 == 1;
    case capnp::schema::Type::TEXT:
      return input.PickValueInArray<const char*>({"", "a", "acceptor", "leader", "replica"});
    case capnp::schema::Type::DATA:
      return as_data(std::string_view{"\1\2\3\4\5\6\7\10"}.substr(0, number));
    case capnp::schema::Type::INT64:
      return static_cast<int64_t>(input.ConsumeBool() ? number : number ^ uint64_t{1} << 63); // Also near both limits
    case capnp::schema::Type::UINT64:
      return number;
    case capnp::schema::Type::UINT32:
      return static_cast<uint32_t>(number);
    default:
      return number % 128;
  }
}

template <class Schema>
message<Schema> any(FuzzedDataProvider& input);
void fill(capnp::DynamicStruct::Builder value, FuzzedDataProvider& input);

void fill(capnp::DynamicList::Builder list, FuzzedDataProvider& input) {
  auto type = list.getSchema().getElementType();
  for (unsigned i = 0; i < list.size(); ++i)
    if (type.isStruct())
      fill(list[i].as<capnp::DynamicStruct>(), input);
    else if (type.isData() && input.ConsumeBool())
      list.set(i, any<schema::Pvalue>(input).as_data());
    else if (!type.isList())
      list.set(i, any_value(type, input));
}

void fill(capnp::DynamicStruct::Builder value, capnp::StructSchema::Field field, FuzzedDataProvider& input) {
  auto type = field.getType();
  if (type == capnp::Type::from<schema::Operations>())
    value.set(field, capnp::toDynamic(*command({input.PickValueInArray<const char*>({"GET", "INCR", "SET"}), "k"})));
  else if (type.isStruct())
    fill(value.init(field).as<capnp::DynamicStruct>(), input);
  else if (type.isList())
    fill(value.init(field, input.ConsumeIntegralInRange(0u, 3u)).as<capnp::DynamicList>(), input);
  else
    value.set(field, any_value(type, input));
}

void fill(capnp::DynamicStruct::Builder value, FuzzedDataProvider& input) {
  for (auto field : value.getSchema().getNonUnionFields())
    fill(value, field, input);
  if (auto choices = value.getSchema().getUnionFields(); choices.size() > 0)
    fill(value, choices[input.ConsumeIntegralInRange(0u, choices.size() - 1)], input);
}

template <class Schema>
message<Schema> any(FuzzedDataProvider& input) {
  builder<Schema> built;
  fill(capnp::toDynamic(*built), input);
  return built.finish();
}

template <class Element>
Element any_element(FuzzedDataProvider& input) {
  if constexpr (requires { typename Element::schema; }) {
    return any<typename Element::schema>(input);
  } else if constexpr (std::is_empty_v<Element>) { // an atom
    return {};
  } else {
    static_assert(std::is_same_v<Element, uint64_t>, "a role has a message that this fuzzer cannot build");
    return any_number(input);
  }
}

using message_maker = caf::message (*)(FuzzedDataProvider&);

/// Leaves out the messages that cannot cross a link.
template <class... Elements, class Reply>
void add_maker(std::vector<message_maker>& to, caf::typed_mpi<caf::detail::type_list<Elements...>, Reply>) {
  if constexpr (!(caf::allowed_unsafe_message_type<Elements>::value || ...))
    to.push_back([](FuzzedDataProvider& input) {
      return std::apply([](auto... all) { return caf::make_message(all...); }, std::tuple{any_element<Elements>(input)...});
    });
}

/// Takes the messages from the typed interfaces, so that none can be missing.
template <class... Roles>
std::vector<message_maker> makers_for() {
  std::vector<message_maker> all;
  auto add = [&]<class... Handlers>(caf::detail::type_list<Handlers...>) { (add_maker(all, Handlers{}), ...); };
  (add(typename Roles::signatures{}), ...);
  return all;
}

caf::message any_message(FuzzedDataProvider& input) {
  using namespace schema;
  auto kind = input.ConsumeIntegralInRange(0, 9);
  caf::atom_value with_pvalue[] = {propose_atom::value, p2a_atom::value, decision_atom::value};
  if (kind < 3)
    return caf::make_message(with_pvalue[kind], any<Pvalue>(input), any_number(input));
  if (kind == 3)
    return caf::make_message(forward_atom_v, any<Request>(input), any_number(input));
  static const auto makers = makers_for<acceptor_actor, leader_actor, replica_actor, relay_actor>();
  return makers[input.ConsumeIntegralInRange<size_t>(0, makers.size() - 1)](input);
}

const registry known = with_relay(with_gateway(with_store()));
constexpr const char* broken_invariant = "broken invariant";

class node_environment : public test::test_environment {
public:
  using test_environment::test_environment;

  std::unique_ptr<state_machine> make_state_machine() override {
    auto* machine = known.machine("key-value");
    return machine->make(option_values{machine->options}, 1);
  }
  void fatal(const std::string& why) override {
    if (ended.empty() && !why.ends_with(broken_invariant) && why.find("needs the engine") == why.npos) {
      std::cerr << "a role has stopped the process: " << why << std::endl;
      std::abort();
    }
    ended = why;
  }
};

/// A member may claim that 2^60 slots are decided, and the roles then fill one slot after another with no-ops. Only roles that
/// stay busy without performing slots are a finding.
void require_progress(test::actor_world& world, const caf::actor& replica) {
  test::probe observer{world};
  auto slot_out = [&] {
    caf::send_as(observer.as<caf::actor>(), replica, status_atom_v);
    world.run();
    if (observer->has<message<schema::RoleStatus>>()) {
      auto [status] = observer->take<message<schema::RoleStatus>>();
      return static_cast<int64_t>(status->getReplica().getSlotOut());
    }
    return int64_t{0};
  };
  auto before = slot_out();
  if (slot_out() == before && !world.is_idle()) {
    std::cerr << "the roles exchange messages without end, and perform no slot" << std::endl;
    std::abort();
  }
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  FuzzedDataProvider input{data, size};
  set_violation_handler([](std::string_view, const std::string&) { throw std::runtime_error{broken_invariant}; });
  auto config = std::make_shared<cluster>(dev_cluster(3, 1, known));
  config->role_options["acceptor"].set("segment-size", int64_t{64 << 10});
  config->role_options["leader"].set("lease", int64_t{input.ConsumeBool() ? 500 : 0});
  simulation::simulated_disk storage{1, 0};
  auto files = storage.plug();
  test::actor_world world;
  world.max_steps = 10'000;
  auto environment = std::make_shared<node_environment>(world.system, files.get());
  test::probe members{world};
  std::map<std::string, caf::actor> roles;
  for (auto* name : {"acceptor", "leader", "replica"})
    roles[name] = *known.role(name)->spawn({{config, 1}, config->options_of(name), environment});
  if (const option_values defaults{known.role("relay")->options}; input.ConsumeBool())
    roles["relay"] = *known.role("relay")->spawn({{config, 1}, defaults, environment, false, {}, "relay", &known});
  for (auto& receiver : roles)
    for (auto& [name, role] : roles)
      for (node_id node : {1, 2, 3})
        caf::anon_send(receiver.second,
                       peer{node, name, node == 1 ? caf::actor_cast<caf::strong_actor_ptr>(role) : members.ptr()});
  for (int i = 0; i < 40 && input.remaining_bytes() > 0 && environment->ended.empty(); ++i) {
    world.jump_clock(std::chrono::milliseconds{input.PickValueInArray({0, 0, 5, 100, 600})});
    auto content = any_message(input);
    for (auto& [name, role] : roles)
      caf::send_as(members.as<caf::actor>(), role, content);
    world.run();
    if (!world.is_idle() && environment->ended.empty()) {
      require_progress(world, roles["replica"]);
      break;
    }
  }
  for (auto& [name, role] : roles)
    caf::anon_send_exit(role, caf::exit_reason::user_shutdown);
  world.max_steps = SIZE_MAX;
  world.run();
  members->inbox.clear();
  return 0;
}
