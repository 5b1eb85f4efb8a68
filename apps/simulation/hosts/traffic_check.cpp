#include "synod/apps/simulation/hosts/traffic_check.hpp"

#include "synod/apps/simulation/world/message_part.hpp"

#include <xxhash.h>

namespace synod::simulation {

namespace {

uint64_t hash_of(std::span<const uint64_t> words, uint64_t seed) {
  return XXH3_64bits_withSeed(words.data(), words.size_bytes(), seed);
}

} // namespace

void traffic_check::on_send(const network::transmission& sent) {
  using namespace schema;
  auto& content = sent.content;
  if (auto* request = part<message<DecideAgain>>(content))
    repeated_below_ = std::max(repeated_below_, (*request)->getEndSlot());
  if (!is_checking_ || sent.from == sent.to || sent.is_for_learner || lane_of(content) == link_lane::control)
    return;
  if (part<message<Pvalue>>(content, 1))
    on_pvalue(sent);
  else if (auto* forwarded = part<message<Request>>(content, 1))
    count({sent.to, 'r', hash_of(forwarded->words(), sent.from)}, sent.value_bytes, sent.value_bytes);
  else if (auto* p1b = part<message<P1b>>(content))
    count_pvalues(sent.to, (*p1b)->getPvalues());
  else if (auto* learned = part<message<Learned>>(content))
    count_pvalues(sent.to, (*learned)->getPvalues());
  else if (auto* chunk = part<message<SnapshotChunk>>(content); chunk && (*chunk)->hasBytes())
    count({sent.to, 's', (*chunk)->getChecksum()}, sent.value_bytes, sent.value_bytes);
}

void traffic_check::on_pvalue(const network::transmission& sent) {
  auto purpose = sent.content.get_as<caf::atom_value>(0);
  auto& pvalue = sent.content.get_as<message<schema::Pvalue>>(1);
  auto slot = pvalue->getSlot();
  count({sent.to, 'p', slot}, pvalue.size_bytes(), sent.value_bytes);
  auto content = hash_of(pvalue.words(), static_cast<uint64_t>(purpose));
  if (!pvalues_.emplace(sent.from, sent.to, sent.connection, content).second && slot >= repeated_below_)
    context_.checks->fail("traffic", fmt::format("node {} sends the {} of slot {} to {} again, although nothing was lost",
                                                 context_.hosts[sent.from]->name(), to_string(purpose), slot,
                                                 context_.hosts[sent.to]->name()));
}

void traffic_check::count(const delivery& value, uint64_t bytes, uint64_t sent_bytes) {
  sent_bytes_ += sent_bytes;
  if (deliveries_.insert(value).second)
    necessary_bytes_ += bytes;
}

void traffic_check::count_pvalues(uint32_t to, capnp::List<capnp::Data>::Reader encoded) {
  for (auto pvalue : encoded)
    count({to, 'p', borrowed<schema::Pvalue>{words_of(pvalue)}->getSlot()}, pvalue.size(), pvalue.size());
}

void traffic_check::stop() {
  is_checking_ = false;
  constexpr uint64_t min_bytes = 20'000; // In a very short run, the first election has too large a share.
  if (!context_.is_disturbed && necessary_bytes_ >= min_bytes && 2 * sent_bytes_ > 3 * necessary_bytes_)
    context_.checks->fail("traffic", fmt::format("nodes that were only slow have sent {} bytes of values, but {} were necessary",
                                                 sent_bytes_, necessary_bytes_));
}

} // namespace synod::simulation
