#include "synod/apps/library/restore/restored_log.hpp"

#include "synod/apps/library/start_errors.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/operations.hpp"

#include <algorithm>
#include <numeric>

namespace synod {

namespace {

constexpr size_t request_overhead_bytes = 128;

class log_builder {
public:
  log_builder(std::span<const surviving_commands::piece> pieces, const restored_log_options& options,
              const restore_context::append& append)
    : pieces_{pieces}, by_source_(pieces.size()), options_{options}, append_{append}, slot_{options.first} {
    std::iota(by_source_.begin(), by_source_.end(), size_t{0});
    std::stable_sort(by_source_.begin(), by_source_.end(), [&](auto a, auto b) { return pieces[a].source < pieces[b].source; });
    if (auto& known = options.sessions.all(); known.size() >= session_table::limit) { // No further session can be opened.
      session_ = known.begin()->first;
      next_cid_ = known.begin()->second.next_cid;
    }
  }

  void add(const surviving_slot& slot) {
    while (slot_ < slot.number) {
      builder<schema::Pvalue> lost;
      begin(*lost, options_.node).setLost(true);
      throw_if(append_(lost.finish()));
    }
    auto has_requests = [](auto& value) { return value->getValue().getRequests().size() > 0; };
    auto model = std::find_if(slot.values.begin(), slot.values.end(), has_requests);
    if (model == slot.values.end()) // A leader's no-op has no version, so it cannot have commands.
      return write_slot(slot.values.front(), {}, false);
    last_model_ = *model;
    auto found = commands_in(slot);
    if (options_.failures.fails_as_whole(slot))
      return write_slot(last_model_, take(found, UINT64_MAX, SIZE_MAX), true);
    waiting_.merge(found);
    write_slot(last_model_, take(waiting_, (slot.number + 1) * max_requests, request_limit_bytes), false);
  }

  void finish() {
    while (!waiting_.empty())
      write_slot(last_model_, take(waiting_, UINT64_MAX, request_limit_bytes), false);
  }

private:
  using ordered_commands = std::map<std::pair<request_position, size_t>, operation_writer>; // by target and index of the piece

  ordered_commands commands_in(const surviving_slot& slot) {
    ordered_commands found;
    auto position = slot.number * max_requests;
    for (auto& value : slot.values)
      for (auto request : value->getValue().getRequests()) {
        operation_reader operations{request.isCommands() ? request.getCommands().getOperations() : schema::Operations::Reader{}};
        for (uint32_t offset = 0; is_next(position) && position / max_requests == slot.number; ++next_piece_) {
          auto& piece = pieces_[by_source_[next_piece_]];
          auto& to = found[{piece.target, by_source_[next_piece_]}];
          for (; offset < piece.offset + piece.count && operations.next(); ++offset)
            if (offset >= piece.offset) {
              if (options_.failures.leaves_out(position, offset, *operations))
                to.keep_alive();
              else
                copy(*operations, to);
            }
        }
        ++position;
      }
    return found;
  }

  bool is_next(request_position position) const {
    return next_piece_ < pieces_.size() && pieces_[by_source_[next_piece_]].source == position;
  }

  static void copy(const operation& from, operation_writer& to) {
    if (from.what() == operation::kind::command)
      return to.command(from.texts());
    std::vector<arguments> commands;
    commands.reserve(from.commands());
    for (size_t i = 0; i < from.commands(); ++i)
      commands.push_back(from.command(i));
    to.transaction(from.watched(), commands);
  }

  /// Removes the first commands with a target below `end`, as many as fit into a batch.
  static std::vector<operation_writer> take(ordered_commands& from, request_position end, size_t limit_bytes) {
    std::vector<operation_writer> taken;
    for (size_t bytes = 0; !from.empty() && from.begin()->first.first < end && taken.size() < max_requests;) {
      bytes += from.begin()->second.size_bytes() + request_overhead_bytes;
      if (bytes > limit_bytes && !taken.empty())
        break;
      taken.push_back(std::move(from.extract(from.begin()).mapped()));
    }
    return taken;
  }

  /// Starts the pvalue of the next slot. The new cluster has one acceptor, so a pvalue in its log is decided.
  schema::Batch::Builder begin(schema::Pvalue::Builder to, node_id proposer) {
    write({0, options_.node, 0}, to.initBallot()); // Lower than every ballot of the new leader.
    to.setSlot(slot_);
    to.setDecidedBelow(slot_++);
    to.setConfiguration(options_.configuration);
    to.setProposer(proposer);
    return to.initValue();
  }

  void write_slot(const message<schema::Pvalue>& model, const std::vector<operation_writer>& requests, bool is_failed) {
    auto bytes = request_overhead_bytes;
    for (auto& operations : requests)
      bytes += operations.size_bytes() + request_overhead_bytes;
    builder<schema::Pvalue> pvalue{bytes};
    auto batch = begin(*pvalue, model->getProposer());
    // Copies all fields except the requests: the time, the versions, and those that later releases add.
    auto fields = capnp::AnyStruct::Reader{model->getValue()}.getDataSection();
    auto copied = capnp::AnyStruct::Builder{kj::cp(batch)}.getDataSection();
    std::copy_n(fields.begin(), std::min(fields.size(), copied.size()), copied.begin());
    batch.setFailed(is_failed);
    auto list = batch.initRequests(static_cast<unsigned>(requests.size()));
    for (unsigned i = 0; i < list.size(); ++i) {
      auto commands = list[i].initCommands();
      commands.setSession(session_);
      commands.setFirstCid(std::exchange(next_cid_, next_cid_ + requests[i].count()));
      requests[i].write(commands.initOperations());
      commands.getOperations().setLost(schema::Operations::Lost::SESSION);
    }
    throw_if(append_(pvalue.finish()));
  }

  std::span<const surviving_commands::piece> pieces_;
  std::vector<size_t> by_source_; // indexes of `pieces_`
  size_t next_piece_ = 0;         // in `by_source_`
  const restored_log_options& options_;
  const restore_context::append& append_;
  slot_number slot_;                                 // the next one to write
  uint64_t session_ = options_.first * max_requests; // a free id, because the new log opens no sessions
  uint64_t next_cid_ = 1;
  ordered_commands waiting_;
  message<schema::Pvalue> last_model_; // the latest value with requests
};

} // namespace

void write_restored_log(const surviving_slots& slots, std::span<const surviving_commands::piece> pieces,
                        const restored_log_options& options, const restore_context::append& append, const progress& writing) {
  log_builder log{pieces, options, append};
  slots.for_each([&](auto& slot) { log.add(slot); }, writing);
  log.finish();
}

} // namespace synod
