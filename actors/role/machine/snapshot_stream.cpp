#include "synod/actors/role/machine/snapshot_stream.hpp"

namespace synod {

snapshot_stream::snapshot_stream(std::function<void(snapshot_sink&)> write_state, snapshot_stream** reading)
  : reading_{reading ? *reading : unobserved_} {
  XXH3_64bits_reset(hash_.get());
  stack_.start([this, write_state = std::move(write_state)] { write_state(*this); });
  reading_ = delays_writes() ? this : nullptr;
}

snapshot_stream::~snapshot_stream() {
  if (reading_ == this)
    reading_ = nullptr;
}

void snapshot_stream::advance() {
  work_ = 0;
  reading_ = nullptr;
  stack_.resume();
  if (delays_writes())
    reading_ = this;
}

void snapshot_stream::count_work(size_t bytes) {
  if (work_ += bytes; work_ >= step_bytes)
    fiber::pause();
}

void snapshot_stream::push(piece added) {
  auto weight = added.weight();
  buffered_bytes_ += weight;
  pieces_.push_back(std::move(added));
  count_work(weight);
}

snapshot_stream::piece snapshot_stream::pop() {
  auto first = std::move(pieces_.front());
  pieces_.pop_front();
  buffered_bytes_ -= first.weight();
  return first;
}

snapshot_source::output snapshot_stream::next() {
  if (delays_writes() && has_space())
    advance();
  if (pieces_.empty())
    return delays_writes() ? output{pending{}} : output{end{}};
  auto* copied = pieces_.front().copied.get();
  current_ = copied ? copied->take(chunk_bytes) : pop().chunk;
  if (copied && copied->empty())
    pop();
  XXH3_64bits_update(hash_.get(), current_.data(), current_.size());
  return current_;
}

size_t snapshot_stream::held_bytes() const {
  size_t sum = 0;
  for (auto& waiting : pieces_)
    sum += waiting.copied ? waiting.copied->held_bytes() : 0;
  return sum;
}

void write_at_once(const std::function<void(snapshot_sink&)>& write_state, const std::function<void(std::string_view)>& write) {
  struct direct_sink final : snapshot_sink {
    explicit direct_sink(const std::function<void(std::string_view)>& target) : to{target} {}

    void write(std::string_view chunk) override { to(chunk); }
    void write_later(std::unique_ptr<part> copied) override {
      while (!copied->empty())
        to(copied->take(chunk_bytes));
    }
    void count_work(size_t) override {}

    const std::function<void(std::string_view)>& to;
  } sink{write};
  write_state(sink);
}

} // namespace synod
