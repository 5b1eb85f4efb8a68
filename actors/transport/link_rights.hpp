// The messages that a certificate permits.
#pragma once

#include "synod/messages/roles.hpp"

#include <optional>
#include <string>

namespace synod {

/// Returns whether a link may deliver the message. `certified_node` is that of its `peer_connection`.
///
/// A node may send anything but the hello of another node, because Paxos trusts its members. A client may send only what
/// `connect` and synod-ctl need. A client can therefore neither vote nor propose.
inline bool may_send(const std::optional<std::string>& certified_node, const caf::type_erased_tuple& content) {
  if (!certified_node)
    return true;
  if (!certified_node->empty())
    return content.empty() || !content.match_element<message<schema::Hello>>(0)
           || content.get_as<message<schema::Hello>>(0)->getNode() == certified_node->c_str();
  auto is_any_of = [&]<class... Schemas>() { return (content.match_elements<message<Schemas>>() || ...); };
  if (is_any_of.operator()<schema::Request, schema::Query, schema::Awaiting, schema::Subscribe, schema::Received, schema::Change,
                           schema::Compare, schema::AskSnapshot>())
    return true;
  return content.match_elements<caf::get_atom>() || content.match_elements<status_atom>() || content.match_elements<health_atom>()
         || content.match_elements<backup_atom>() || content.match_elements<explain_atom, uint64_t>();
}

} // namespace synod
