#include "synod/actors/role/hosting/message_types.hpp"

#include "synod/messages/roles.hpp"

#include <absl/container/flat_hash_set.h>

#include <cxxabi.h>

#include <cstdlib>
#include <memory>
#include <typeinfo>
#include <utility>

namespace synod {

namespace {

/// Compares addresses, because this runs for every message and CAF's own table hashes the type's name.
bool is_synod_type(const std::type_info* type) {
  using ids = caf::id_block::synod;
  static const auto* const all = []<size_t... Is>(std::index_sequence<Is...>) {
    return new absl::flat_hash_set<const std::type_info*>{&typeid(typename caf::type_by_id<ids::begin + Is>::type)...};
  }(std::make_index_sequence<ids::end - ids::begin>{});
  return all->contains(type);
}

} // namespace

std::string readable_name(const std::type_info& type) {
  std::unique_ptr<char, decltype(&std::free)> name{abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), &std::free};
  return name ? name.get() : type.name();
}

bool is_protocol_message(const caf::message& content) {
  for (size_t i = 0; i < content.size(); ++i)
    if (auto [number, type] = content.type(i); number == 0 && is_synod_type(type))
      return true;
  return content.empty() || content.match_elements<caf::error>() || content.match_elements<stopping_atom, uint32_t>()
         || (content.match_elements<caf::atom_value>() && content.get_as<caf::atom_value>(0) == status_atom::value);
}

bool is_paxos_message(const caf::type_erased_tuple& content) {
  using namespace schema;
  if (content.match_elements<caf::atom_value, message<Pvalue>, uint64_t>())
    return content.match_element<propose_atom>(0) || content.match_element<p2a_atom>(0)
           || content.match_element<decision_atom>(0);
  return content.match_elements<message<P2b>>() || content.match_elements<message<P1a>>()
         || content.match_elements<message<P1b>>();
}

bool must_follow_values(const caf::type_erased_tuple& content) {
  using namespace schema;
  return content.match_elements<message<Reminder>>() || content.match_elements<message<Resend>>()
         || content.match_elements<message<AskReceived>>() || content.match_elements<message<Leading>>();
}

bool is_envelope(const caf::message& content) {
  return content.match_elements<message<schema::Envelope>, message<schema::Pvalue>>();
}

caf::error check_sendable(const caf::actor_system& system, const caf::message& content) {
  auto& types = system.types();
  for (size_t i = 0; i < content.size(); ++i) {
    auto [number, type] = content.type(i); // Only CAF's own types have a number.
    if (number == caf::type_nr<caf::message>::value)
      if (auto problem = check_sendable(system, content.get_as<caf::message>(i)))
        return problem;
    if (number == 0 && !is_synod_type(type) && types.portable_name(number, type) == types.default_type_name())
      return caf::make_error(caf::sec::unknown_type,
                             "the type " + readable_name(*type)
                               + " cannot be sent to another node; add it to a role's interface, or use registry::add_messages");
  }
  return {};
}

} // namespace synod
