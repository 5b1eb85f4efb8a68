#include "synod/actors/simulation/hosts/traffic_check.hpp"

#include "synod/actors/simulation/world/message_part.hpp"

#include <xxhash.h>

namespace synod::simulation {

namespace {

constexpr slot_number all_slots = 0; // A leader that names another proposer requests all open proposals again.

uint64_t hash_of(std::span<const uint64_t> words, uint64_t seed) {
  return XXH3_64bits_withSeed(words.data(), words.size_bytes(), seed);
}

void count_change(auto& requests, uint32_t latest) {
  if (std::exchange(requests.latest, latest) != latest)
    ++requests.count;
}

} // namespace

void traffic_check::on_send(const network::transmission& sent) {
  using namespace schema;
  auto& content = sent.content;
  if (sent.from == sent.to || sent.is_for_learner || lane_of(content) == link_lane::control)
    return;
  if (part<message<Pvalue>>(content, 1))
    on_pvalue(sent);
  else if (auto* resend = part<message<Resend>>(content))
    on_resend(sent, (*resend)->getReminder());
  else if (auto* leading = part<message<Leading>>(content))
    count_change(resends_[{sent.to, sent.from, all_slots}], (*leading)->getProposer());
  else if (auto* forwarded = part<message<Request>>(content, 1))
    count({sent.to, 'r', hash_of(forwarded->words(), sent.from)}, sent.value_bytes, sent.value_bytes);
  else if (auto* p1b = part<message<P1b>>(content))
    count_pvalues(sent.to, (*p1b)->getPvalues());
  else if (auto* learned = part<message<Learned>>(content))
    count_pvalues(sent.to, (*learned)->getPvalues());
  else if (auto* chunk = part<message<SnapshotChunk>>(content); chunk && (*chunk)->hasBytes())
    count({sent.to, 's', (*chunk)->getChecksum()}, sent.value_bytes, sent.value_bytes);
}

/// Counts arrivals, because the network may duplicate the request.
void traffic_check::on_arrival(const caf::message& content) {
  if (auto* request = part<message<schema::DecideAgain>>(content))
    repeated_ranges_.emplace_back((*request)->getFirstSlot(), (*request)->getEndSlot());
}

void traffic_check::on_pvalue(const network::transmission& sent) {
  auto purpose = sent.content.get_as<caf::atom_value>(0);
  auto& pvalue = sent.content.get_as<message<schema::Pvalue>>(1);
  auto slot = pvalue->getSlot();
  count({sent.to, 'p', slot}, pvalue.size_bytes(), sent.value_bytes);
  auto copies = ++copies_[{sent.from, sent.to, sent.connection, hash_of(pvalue.words(), static_cast<uint64_t>(purpose))}];
  auto requests = pvalue->getValue().getRequests();
  // On full disks, each request for a configuration restarts the proposals. Two at the same instant give equal bytes.
  if (copies == 1 || (purpose == propose_atom::value && requests.size() == 1 && requests[0].isConfiguration()))
    return;
  auto is_repeated = [slot](auto& range) { return range.first <= slot && slot < range.second; };
  auto may_be_lost = purpose != p2a_atom::value || !context_.drawn.is_only_slow(); // A leader may refuse a proposal.
  int64_t resends = may_be_lost ? resends_[{sent.from, sent.to, slot}].count : 0;
  // Each DecideAgain may start another commander, which numbers its copies from the start.
  auto requested = (1 + resends) * (1 + std::ranges::count_if(repeated_ranges_, is_repeated)) - 1;
  if (auto namings = resends_[{sent.from, sent.to, all_slots}].count; purpose == propose_atom::value && namings > 1)
    requested += namings - 1;
  if (copies > 1 + requested)
    context_.checks->fail("traffic",
                          fmt::format("node {} sends the {} of slot {} to {} {} times, but only {} further copies have a reason",
                                      context_.hosts[sent.from]->name(), to_string(purpose), slot,
                                      context_.hosts[sent.to]->name(), copies, requested));
}

/// The answers to all reminders of one copy count as one request.
void traffic_check::on_resend(const network::transmission& sent, schema::Reminder::Reader reminder) {
  if (reminder.isPvalue())
    count_change(resends_[{sent.to, sent.from, reminder.getPvalue().getSlot()}], reminder.getCopy());
}

void traffic_check::count(const delivery& value, uint64_t bytes, uint64_t sent_bytes) {
  if (!context_.drawn.is_only_slow())
    return;
  sent_bytes_ += sent_bytes;
  if (deliveries_.insert(value).second)
    necessary_bytes_ += bytes;
}

void traffic_check::count_pvalues(uint32_t to, capnp::List<capnp::Data>::Reader encoded) {
  for (auto pvalue : encoded)
    count({to, 'p', borrowed<schema::Pvalue>{words_of(pvalue)} -> getSlot()}, pvalue.size(), pvalue.size());
}

void traffic_check::check_total() {
  constexpr uint64_t min_bytes = 20'000; // In a very short run, the first election has too large a share.
  if (necessary_bytes_ >= min_bytes && 2 * sent_bytes_ > 3 * necessary_bytes_)
    context_.checks->fail("traffic", fmt::format("nodes that were only slow have sent {} bytes of values, but {} were necessary",
                                                 sent_bytes_, necessary_bytes_));
}

} // namespace synod::simulation
