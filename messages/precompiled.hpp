// The precompiled header. It only saves build time, and no source depends on it.
#pragma once

#include "synod/messages/operations.hpp"
#include "synod/messages/roles.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <sstream>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

// These templates are instantiated only in precompiled.cpp. CAF generates 50 functions for each message type, which every sending
// source would otherwise compile again. A type that is missing here only costs build time.
#ifndef SYNOD_INSTANTIATED
#define SYNOD_INSTANTIATED extern template
#endif
#define SYNOD_VALUE(...) SYNOD_INSTANTIATED class caf::detail::type_erased_value_impl<__VA_ARGS__>;
// The specialization keeps `dispose` from being instantiated. CAF never calls that function, and its body does not compile.
#define SYNOD_SENT(...)                                                                                                          \
  SYNOD_INSTANTIATED class caf::detail::tuple_vals_impl<caf::detail::message_data, __VA_ARGS__>;                                 \
  SYNOD_INSTANTIATED class caf::detail::tuple_vals_impl<caf::type_erased_tuple, __VA_ARGS__>;                                    \
  template <>                                                                                                                    \
  void caf::mailbox_element_vals<__VA_ARGS__>::dispose() noexcept;                                                               \
  SYNOD_INSTANTIATED class caf::mailbox_element_vals<__VA_ARGS__>;                                                               \
  SYNOD_INSTANTIATED class caf::detail::tuple_vals<__VA_ARGS__>;
#define SYNOD_SENT_ALONE(...) SYNOD_VALUE(__VA_ARGS__) SYNOD_SENT(__VA_ARGS__)
#define SYNOD_MESSAGE(SCHEMA) SYNOD_SENT_ALONE(synod::message<synod::schema::SCHEMA>)

SYNOD_MESSAGE(P1a)
SYNOD_MESSAGE(P1b)
SYNOD_MESSAGE(P2b)
SYNOD_MESSAGE(AskLease)
SYNOD_MESSAGE(Lease)
SYNOD_MESSAGE(Leading)
SYNOD_MESSAGE(Received)
SYNOD_MESSAGE(DecideAgain)
SYNOD_MESSAGE(Performed)
SYNOD_MESSAGE(AskHighest)
SYNOD_MESSAGE(Highest)
SYNOD_MESSAGE(Leased)
SYNOD_MESSAGE(Learn)
SYNOD_MESSAGE(Learned)
SYNOD_MESSAGE(Durable)
SYNOD_MESSAGE(AskSnapshot)
SYNOD_MESSAGE(Request)
SYNOD_MESSAGE(Query)
SYNOD_MESSAGE(Opened)
SYNOD_MESSAGE(CommandReplies)
SYNOD_MESSAGE(QueryReplies)
SYNOD_MESSAGE(Subscribe)
SYNOD_MESSAGE(Notifications)
SYNOD_MESSAGE(Ping)
SYNOD_MESSAGE(Pong)
SYNOD_MESSAGE(LastRecord)
SYNOD_MESSAGE(RepairLog)
SYNOD_MESSAGE(Probe)
SYNOD_MESSAGE(Awaiting)
SYNOD_MESSAGE(Busy)
SYNOD_MESSAGE(SessionOwners)
SYNOD_MESSAGE(TakeOver)
SYNOD_MESSAGE(Heartbeat)
SYNOD_MESSAGE(HeartbeatReply)
SYNOD_MESSAGE(AskPreVote)
SYNOD_MESSAGE(PreVote)
SYNOD_MESSAGE(Reminder)
SYNOD_MESSAGE(Resend)
SYNOD_MESSAGE(AskReceived)
SYNOD_MESSAGE(Envelope)
SYNOD_MESSAGE(SlowRelay)
SYNOD_MESSAGE(Hello)
SYNOD_MESSAGE(RoleStatus)
SYNOD_SENT_ALONE(synod::peer)
SYNOD_SENT_ALONE(synod::io_completed)
SYNOD_SENT_ALONE(caf::atom_value)
SYNOD_SENT_ALONE(caf::exit_msg)
SYNOD_SENT_ALONE(caf::error)
SYNOD_SENT_ALONE(std::string)
SYNOD_VALUE(uint64_t)
SYNOD_VALUE(std::vector<caf::strong_actor_ptr>)
SYNOD_VALUE(synod::message<synod::schema::Pvalue>)
SYNOD_VALUE(synod::message<synod::schema::Operations>)
SYNOD_SENT(caf::atom_value, uint64_t)
SYNOD_SENT(caf::atom_value, synod::message<synod::schema::Operations>)
SYNOD_SENT(caf::atom_value, synod::message<synod::schema::Request>, uint64_t)
SYNOD_SENT(caf::atom_value, synod::message<synod::schema::Pvalue>, uint64_t)

#undef SYNOD_MESSAGE
#undef SYNOD_SENT_ALONE
#undef SYNOD_SENT
#undef SYNOD_VALUE

// The formatting function that all log calls use. It would add seconds to each source. From fmt 11 on, it is no template.
#if FMT_VERSION < 110000
SYNOD_INSTANTIATED void fmt::detail::vformat_to<char>(buffer<char>&, basic_string_view<char>,
                                                      basic_format_args<buffer_context<type_identity_t<char>>>, locale_ref);
#endif
