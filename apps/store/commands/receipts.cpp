#include "synod/apps/store/commands/receipts.hpp"

#include "synod/apps/store/commands/parsing.hpp"
#include "synod/apps/store/commands/replies.hpp"
#include "synod/apps/store/protocol/packing.hpp"
#include "synod/apps/store/state/collection.hpp"

#include <map>

namespace synod::redis {

namespace {

/// A blocking pop, and the elements that it asks for.
struct pop_request {
  const command* pop;
  arguments words;
  wait_condition source;
  bool is_left;
  size_t count = 1;
};

pop_request pop_request_in(arguments words) {
  auto found = all_commands().look_up(words);
  if (found.error || !for_gateways::is_blocking_pop(found.command->spec.name))
    refuse(errors::syntax);
  std::string_view name = found.command->spec.name;
  pop_request request{found.command, words, found.command->waits(words).value(), name == "blpop" || name == "bzpopmin"};
  if (name.ends_with("mpop")) {
    auto is_list = request.source.type == value_type::list;
    const multiple_pop options{words.subspan(2), is_list ? "left" : "min", is_list ? "right" : "max"};
    request.is_left = options.is_first_side;
    request.count = options.count;
  }
  return request;
}

/// Returns the `receipt::elements` for a pop from `items`, or `nullopt` if the session's receipts lack the space.
std::optional<std::string> pack_elements(const machine& m, const pop_request& request, const tree& items) {
  auto is_list = request.source.type == value_type::list;
  auto start = is_list ? 0 : sorted_set{items}.index_size();
  auto count = std::min(request.count, items.size() - start);
  auto first = request.is_left ? start : items.size() - count;
  // A larger pop fails, and must not cause this work.
  auto is_possible = count <= m.budget().left() / cost::step && items.bytes(first, first + count) <= reply_limit_bytes;
  auto limit_bytes = count > 1 ? receipt_table::max_bytes_for_several : receipt_table::max_bytes;
  if (!is_possible || !m.receipts().has_space_for(m.session(), limit_bytes))
    return std::nullopt;
  packer packed;
  for (auto next : items.range(first, first + count, !request.is_left))
    packed.text(is_list ? next.value : next.key);
  m.budget().count(2 * cost::search + count * cost::step + packed.bytes.size() * cost::byte);
  return std::move(packed.bytes);
}

/// Removes a receipt, if it exists. Its elements return unless `checksum` is theirs.
void settle_receipt(machine& m, receipt_table::id name, int64_t checksum) {
  auto held = m.receipts().find(name);
  if (!held)
    return;
  if (checksum != checksum_of(m, *held))
    return_elements(m, *held);
  m.receipts().erase(name, m.data().removed().trees);
}

} // namespace

/// A log that is restored from survivors may lack a push or a return, so that a pop gets another element than its client did.
/// The checksum keeps the confirmation from discarding that element.
int64_t checksum_of(const machine& m, const receipt& held) {
  m.budget().count(held.elements.size() * cost::byte);
  return static_cast<uint32_t>(hash_for_digest(held.elements));
}

void refuse_receipt() {
  refuse("TRYAGAIN the clients of this node hold too many receipts (synod-receipt-keys): the command was not performed");
}

void pop_with_receipt(machine& m, arguments args, reply result) {
  const receipt_table::id name{m.session(), count_in(args[1])};
  auto request = pop_request_in(args.subspan(2));
  auto key = first_present(m, request.source.keys, request.source.type);
  if (!key)
    return result.no_array();
  auto& stored = *m.find(*key, request.source.type);
  auto elements = pack_elements(m, request, stored.items());
  if (!elements) { // Only a pop that earlier versions have refused may fail because of its receipt.
    if (for_gateways::has_receipt_in_all_versions(request.pop->spec.name) && m.receipts().covers(*key, m.budget()))
      refuse_receipt();
    return request.pop->apply(m, request.words, result);
  }
  receipt popped{.database = m.selected(),
                 .is_left = request.is_left,
                 .key = *key,
                 .elements = *elements,
                 .is_packed = true,
                 .type = request.source.type,
                 .expires = stored.expires()};
  popped.is_job = m.receipts().recognizes_job(popped, m.budget());
  array_writer out{result, popped.is_job ? 2u : 3u};
  request.pop->apply(m, request.words, out.next());
  out.next().integer(checksum_of(m, popped));
  m.receipts().add(name, popped, m.data().removed().trees);
}

void recover_pop(machine& m, arguments args, reply result) {
  const receipt_table::id name{m.session(), count_in(args[1])};
  auto is_single = pop_request_in(args.subspan(2)).count == 1;
  auto limit_bytes = is_single ? receipt_table::max_bytes : receipt_table::max_bytes_for_several;
  if (!m.receipts().find(name) && !m.receipts().has_space_for(name.session, limit_bytes))
    refuse("ERR the pop may have had no receipt");
  settle_receipt(m, name, for_gateways::no_checksum);
  pop_with_receipt(m, args, result);
}

void settle_receipts(machine& m, arguments args, reply result) {
  if (args.size() % 2 == 0)
    refuse(wrong_arity_error(args[0]));
  std::map<uint64_t, int64_t, std::greater<>> checksums; // The latest pop returns first, which restores the order of the list.
  for (auto rest = args.subspan(1); !rest.empty(); rest = rest.subspan(2))
    checksums[count_in(rest[0])] = integer_in(rest[1]);
  auto has_orphans = m.receipts().next_deadline().has_value();
  for (auto [number, checksum] : checksums) {
    settle_receipt(m, {m.session(), number}, checksum);
    if (has_orphans)
      settle_receipt(m, {receipt_table::no_session, number}, checksum);
  }
  result.status("OK");
}

} // namespace synod::redis
