#include "synod/apps/library/redo_log.hpp"

namespace synod {

namespace {

class earlier_positions final : public notification_sink {
public:
  explicit earlier_positions(const std::vector<position>& all) : all_{all} {}

  position emit(std::string_view content) override {
    machine_context{}.emit(content); // Throws like the first time, if the content is too large.
    return all_.at(next_++);
  }

private:
  const std::vector<position>& all_;
  size_t next_ = 0;
};

} // namespace

void redo_log::add(arguments command, const circumstances& at, std::vector<position> emitted) {
  writes_.push_back({at, command.size(), std::move(emitted)});
  for (auto word : command) {
    word_sizes_.push_back(word.size());
    words_ += word;
  }
}

void redo_log::truncate(size_t count) {
  for (; writes_.size() > count; writes_.pop_back())
    for (auto words = writes_.back().words; words > 0; --words) {
      words_.resize(words_.size() - word_sizes_.back());
      word_sizes_.pop_back();
    }
}

void redo_log::clear() {
  writes_.clear();
  word_sizes_.clear();
  words_.clear();
}

void redo_log::repeat(const performer& perform) const {
  auto* word = words_.data();
  auto size = word_sizes_.begin();
  std::vector<std::string_view> command;
  for (auto& [at, words, emitted] : writes_) {
    for (command.clear(); command.size() < words; word += *size++)
      command.emplace_back(word, *size);
    earlier_positions sink{emitted};
    perform(command, at, sink);
  }
}

} // namespace synod
