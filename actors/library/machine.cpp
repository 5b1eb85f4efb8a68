#include "synod/actors/library/machine.hpp"

#include "synod/actors/library/replies.hpp"
#include "synod/actors/role/command_table.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/error_text.hpp"

#include <algorithm>
#include <system_error>

namespace synod {

/// The algorithm is SplitMix64. Its results are replicated state, so it must never change.
uint64_t step::random() {
  auto bits = random_state_ += 0x9e3779b97f4a7c15;
  bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
  return bits ^ bits >> 31;
}

void step::pause() {
  state_machine::pause();
}

void step::emit_bytes(std::string_view content) {
  position = sink_.emit(content);
}

/// Runs a `machine` through the interface that replicas use.
class basic_machine::adapter final : public state_machine, private notification_sink {
public:
  adapter(std::shared_ptr<const basic_machine> described, size_t kept_bytes)
    : described_{std::move(described)}, kept_bytes_{kept_bytes} {}

  /// The names belong to `described`.
  static std::vector<command_spec> specs_of(const basic_machine& described) {
    std::vector<command_spec> all;
    for (auto& command : described.commands_)
      all.push_back({.name = command.name.c_str(),
                     .arity = command.arity,
                     .access = command.is_read ? command_spec::read : command_spec::write,
                     .since = command.since,
                     .shape = command.shape.c_str()});
    return all;
  }

  std::span<const command_spec> commands() const override { return specs_; }
  version_range supported_versions() const override {
    return {1, std::max(described_->newest_version_, state_machine::supported_versions().newest)};
  }
  bool needs_aligned_arguments() const override { return false; }
  size_t kept_notification_bytes() const override { return kept_bytes_; }

  void begin_batch(int64_t now, uint64_t sequence) override {
    now_ = std::chrono::sys_time<std::chrono::milliseconds>{std::chrono::milliseconds{now}};
    last_ = {sequence};
    writes_ = 0;
  }

  void apply(arguments command, reply result) override {
    auto& entry = entry_of(command);
    writes_ += !entry.is_read;
    const uint64_t seed[] = {last_.slot, writes_, static_cast<uint64_t>(now_.time_since_epoch().count())};
    step at{now_, last_, version_in_use(), hash_for_digest({reinterpret_cast<const char*>(seed), sizeof seed}), *this};
    perform(entry, command, &at, result);
  }

  void query(arguments command, reply result) const override {
    if (auto& entry = entry_of(command); entry.is_read)
      perform(entry, command, nullptr, result);
    else
      result.error(std::string{not_a_read_error});
  }

  void describe(status_entries& to) const override {
    if (functions_.describe)
      functions_.describe(state_.get(), to);
  }

  void snapshot(const std::function<void(std::string_view)>& write) const override { functions_.snapshot(state_.get(), write); }
  std::unique_ptr<snapshot_source> begin_snapshot() override {
    return functions_.begin_snapshot ? functions_.begin_snapshot(state_.get()) : state_machine::begin_snapshot();
  }

  std::optional<std::string> restore(const std::function<std::string()>& read) override try {
    state_ = functions_.make();
    functions_.restore(state_.get(), read);
    return std::nullopt;
  } catch (const std::bad_alloc&) {
    throw; // The snapshot is not damaged.
  } catch (const std::exception& why) {
    return std::string{"the state cannot be decoded: "} + why.what();
  }

private:
  struct row {
    command_spec spec;
    const command_entry* entry;
  };

  std::vector<row> rows() const {
    std::vector<row> all;
    for (size_t i = 0; i < specs_.size(); ++i)
      all.push_back({specs_[i], &described_->commands_[i]});
    return all;
  }

  const command_entry& entry_of(arguments command) const { return *table_.find(command[0])->entry; }

  void perform(const command_entry& entry, arguments command, step* at, reply result) const try {
    write_reply(entry.perform(state_.get(), command, at), result);
  } catch (const command_error& refusal) {
    result.error(std::string{refused_prefix} + refusal.what());
  } catch (...) {
    if (!entry.is_read || !at)
      throw;
    // A read in a slot, as in a transaction, changes no state. A fatal exception would stop all replicas, also in each replay.
    throw std::runtime_error{text_of(std::current_exception())};
  }

  position emit(std::string_view content) override {
    auto emitted = state_machine::emit(content);
    return last_ = {last_.slot, last_.index + 1, emitted.checksum};
  }

  std::shared_ptr<const basic_machine> described_;
  const state_functions& functions_ = described_->state_;
  std::vector<command_spec> specs_ = specs_of(*described_);
  command_table<row> table_{rows()};
  size_t kept_bytes_;
  std::shared_ptr<void> state_ = functions_.make();
  std::chrono::sys_time<std::chrono::milliseconds> now_{};
  position last_;
  uint64_t writes_ = 0; // in this batch
};

const std::string& basic_machine::name_of(const std::type_info& command) const {
  for (auto& known : commands_)
    if (known.type == command)
      return known.name;
  auto type = encoding::type_name(command);
  throw std::logic_error{"the machine '" + name_ + "' lacks this command; add .command<" + type + ">(NAME) to it"};
}

void basic_machine::add(command_entry command) {
  if (std::any_of(commands_.begin(), commands_.end(), [&](auto& known) { return known.type == command.type; }))
    throw std::invalid_argument{"the command '" + command.name + "' has the same type as another command"};
  commands_.push_back(std::move(command));
  if (auto problem = check_commands(adapter::specs_of(*this)))
    throw std::invalid_argument{*problem};
}

reply_value basic_machine::undecodable(const decode_error& why) {
  return {reply_value::kind::error, 0, std::string{undecodable_prefix} + why.what()};
}

basic_machine::operator state_machine_definition() const {
  return {name_,
          "the program's own state machine",
          {{"keep-notifications", option_spec::kind::bytes, std::to_string(kept_notification_bytes_),
            "size of the latest notifications, from which subscribers can resume"}},
          [described = std::make_shared<const basic_machine>(*this)](const option_values& options, uint64_t) {
            return std::make_unique<adapter>(described, options.bytes("keep-notifications"));
          }};
}

} // namespace synod
