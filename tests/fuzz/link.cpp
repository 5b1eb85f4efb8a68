// Fuzzes the input of a link: the handshakes with a secret and with certificates, and the frames of a member or a client.
#include "actors/transport/test_authority.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/actors/transport/basp_link.hpp"
#include "synod/actors/transport/link_handshake.hpp"
#include "synod/actors/transport/system_config.hpp"

#include <caf/io/basp/all.hpp>
#include <fuzzer/FuzzedDataProvider.h>

#include <sys/socket.h>
#include <unistd.h>

#include <cstdlib>
#include <random>

namespace {

using namespace synod;
namespace basp = caf::io::basp;

bool is_fixed_series = false;

/// Starts from valid bytes, because random ones would rarely pass the first check.
template <class Bytes>
void damage(Bytes& bytes, FuzzedDataProvider& input) {
  for (auto count = input.ConsumeIntegralInRange(0, 3); count > 0 && !bytes.empty(); --count)
    bytes[input.ConsumeIntegralInRange<size_t>(0, bytes.size() - 1)] = input.ConsumeIntegral<char>();
}

void fuzz_handshake(FuzzedDataProvider& input) {
  cluster config;
  config.name = "fuzz";
  auto keys = std::make_shared<cluster_keys>(config);
  auto hello = link_handshake{tls_side::connects, {keys, "b", "one"}}.take_output();
  damage(hello, input);
  link_handshake subject{input.ConsumeBool() ? tls_side::accepts : tls_side::connects, {keys, "a", "other"}};
  subject.receive(hello + input.ConsumeRemainingBytesAsString());
  if (subject.is_complete())
    std::abort();
}

/// Damages each flight between two real sides. The accepting side may complete only with the name that the certificate has.
void fuzz_certificates(FuzzedDataProvider& input) {
  static const auto holders = [] {
    const test::test_authority own, foreign;
    return std::array{own.keys_for("DNS:a"), own.keys_for("DNS:b"), own.keys_for("DNS:b", "clientAuth"),
                      foreign.keys_for("DNS:b")};
  }();
  auto holder = input.ConsumeIntegralInRange<size_t>(0, holders.size() - 1);
  auto claimed = input.ConsumeBool() ? input.PickValueInArray({"", "a", "b"}) : input.ConsumeRandomLengthString(20);
  link_handshake connecting{tls_side::connects, {holders[holder], claimed, "one"}};
  link_handshake accepting{tls_side::accepts, {holders[0], "a", "other"}};
  auto pass = [&](link_handshake& from, link_handshake& to) {
    auto flight = from.take_output();
    if (input.ConsumeIntegralInRange(0, 3) == 3)
      damage(flight, input);
    to.receive(flight);
  };
  for (int round = 0; round < 2; ++round) {
    pass(connecting, accepting);
    pass(accepting, connecting);
  }
  if (!accepting.is_complete())
    return;
  auto proved = accepting.finish(-1).certified_node;
  if (holder == 3 || !proved || !(proved->empty() || (holder == 0 && proved == "a") || (holder == 1 && proved == "b")))
    std::abort();
}

class fuzzed_process {
public:
  /// Sends frames over a new link, and waits until the process has closed it.
  void run(FuzzedDataProvider& input) {
    auto receiver = system_.spawn([](caf::event_based_actor* self) -> caf::behavior {
      install_error_handlers(*self, [](const std::string&) { std::abort(); });
      self->set_default_handler(caf::reflect);
      return {[](tick_atom) {}};
    });
    std::vector<char> bytes;
    add(bytes, {basp::message_type::client_handshake, basp::header::select_connection_flag, 0, 0, 0, 0}, encoded(nodes_[0]));
    for (int i = 0; i < 20 && input.remaining_bytes() > 0; ++i)
      add_frame(bytes, receiver.id(), input);
    int ends[2];
    if (::socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0)
      std::abort();
    const std::optional<std::string> certified_nodes[] = {std::nullopt, "b", ""};
    remote_link::accept(system_, {.socket = ends[0], .certified_node = certified_nodes[bytes.size() % 3]},
                        caf::actor_cast<caf::strong_actor_ptr>(receiver));
    ::send(ends[1], bytes.data(), bytes.size(), MSG_NOSIGNAL);
    ::shutdown(ends[1], SHUT_WR);
    for (char ignored[4096]; ::recv(ends[1], ignored, sizeof ignored, 0) > 0;) {
    }
    ::close(ends[1]);
    caf::anon_send_exit(receiver, caf::exit_reason::kill);
    system_.await_all_actors_done();
  }

private:
  template <class... Ts>
  std::string encoded(Ts... values) {
    std::vector<char> bytes;
    static_cast<void>(caf::binary_serializer{system_, bytes}(values...));
    return {bytes.begin(), bytes.end()};
  }

  void add(std::vector<char>& bytes, basp::header frame, const std::string& payload) {
    frame.payload_len = static_cast<uint32_t>(payload.size());
    auto all = encoded(frame) + payload;
    bytes.insert(bytes.end(), all.begin(), all.end());
  }

  const caf::node_id& any_node(FuzzedDataProvider& input) { return nodes_[input.ConsumeIntegralInRange(0, 2)]; }

  /// A p2a, or a message with up to three elements of any known type.
  std::string any_message(FuzzedDataProvider& input) {
    if (input.ConsumeIntegralInRange(0, 3) == 3)
      return encoded(std::vector<caf::strong_actor_ptr>{},
                     caf::make_message(p2a_atom_v, builder<schema::Pvalue>{}.finish(), uint64_t{1}));
    std::string types = "@<>", values;
    for (auto count = input.ConsumeIntegralInRange(0, 3); count > 0; --count) {
      types += "+" + type_names_[input.ConsumeIntegralInRange<size_t>(0, type_names_.size() - 1)];
      auto atom = input.PickValueInArray({caf::atom("link"), caf::atom("unlink"), caf::atom("sys")});
      std::string starts[] = {"", encoded(atom), encoded(caf::actor_id{5}, any_node(input)),
                              encoded(builder<schema::Pvalue>{}.finish())};
      values += input.PickValueInArray(starts) + input.ConsumeRandomLengthString(200);
    }
    return encoded(std::vector<caf::strong_actor_ptr>{}, uint16_t{0}, types) + values;
  }

  void add_frame(std::vector<char>& bytes, caf::actor_id receiver, FuzzedDataProvider& input) {
    auto type = static_cast<basp::message_type>(input.ConsumeIntegralInRange(0, 7));
    auto is_message = type == basp::message_type::direct_message || type == basp::message_type::routed_message;
    auto payload = type == basp::message_type::direct_message ? "" : encoded(any_node(input), any_node(input));
    payload += is_message ? any_message(input) : input.ConsumeRandomLengthString(200);
    auto id = caf::make_message_id(input.ConsumeIntegralInRange(0, 2));
    auto number = !is_message ? 0 : (input.ConsumeBool() ? id.response_id() : id).integer_value();
    auto to = input.ConsumeBool() ? receiver : input.ConsumeIntegralInRange<caf::actor_id>(0, 9);
    std::vector<char> frame;
    add(frame, {type, 0, 0, number, input.ConsumeIntegralInRange<caf::actor_id>(0, 9), to}, payload);
    damage(frame, input);
    auto lane = input.PickValueInArray({basp_link::values_receiver, basp_link::background_receiver});
    if (input.ConsumeBool())
      add(bytes, {basp::message_type::direct_message, basp::header::named_receiver_flag, 0, 0, 0, lane},
          {frame.begin(), frame.end()});
    else
      bytes.insert(bytes.end(), frame.begin(), frame.end());
  }

  std::vector<std::string> all_type_names() const {
    std::set<std::string> names;
    for (uint16_t number = 1; number < caf::type_nrs; ++number)
      names.insert(system_.types().portable_name(number, nullptr));
    for (auto& [name, factory] : config_.value_factories_by_name)
      names.insert(name);
    return {names.begin(), names.end()};
  }

  using host_id = caf::node_id::default_data::host_id_type;

  system_config config_;
  caf::actor_system system_{config_};
  caf::node_id nodes_[3] = {caf::make_node_id(1, host_id{{1}}), caf::make_node_id(2, host_id{{2}}), system_.node()};
  std::vector<std::string> type_names_ = all_type_names();
};

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static auto* const process = new fuzzed_process;
  FuzzedDataProvider input{data, size};
  if (auto kind = input.ConsumeIntegralInRange(0, 15); kind == 15)
    fuzz_handshake(input);
  else if (kind == 14)
    fuzz_certificates(input);
  else
    process->run(input);
  return 0;
}

extern "C" int LLVMFuzzerInitialize(int* count, char*** values) {
  is_fixed_series = std::count(*values, *values + *count, std::string_view{"--fixed-series"}) > 0;
  return 0;
}

extern "C" size_t LLVMFuzzerMutate(uint8_t* data, size_t size, size_t max_size);

/// The fixed series has random inputs. Mutations depend on coverage, which varies with the timing of the loop's thread.
extern "C" size_t LLVMFuzzerCustomMutator(uint8_t* data, size_t size, size_t max_size, unsigned) {
  if (!is_fixed_series)
    return LLVMFuzzerMutate(data, size, max_size);
  static std::mt19937 random{1};
  size = 1 + random() % max_size;
  std::generate_n(data, size, [] { return static_cast<uint8_t>(random()); });
  return size;
}
