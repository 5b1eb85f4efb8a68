#include "synod/messages/recent_blocks.hpp"

#include <algorithm>

namespace synod {

thread_local block_transfer* block_transfer::current = nullptr;

void recent_blocks::add(uint64_t number, block_ptr content) {
  bytes_ += content->size_bytes();
  blocks_.emplace_front(number, std::move(content));
  while (blocks_.size() > max_blocks || bytes_ > max_bytes) {
    bytes_ -= blocks_.back().second->size_bytes();
    blocks_.pop_back();
  }
}

std::optional<uint64_t> recent_blocks::number_of(const block& content) const {
  auto found = std::find_if(blocks_.begin(), blocks_.end(), [&](auto& entry) { return entry.second.get() == &content; });
  return found == blocks_.end() ? std::nullopt : std::optional{found->first};
}

block_ptr recent_blocks::at(uint64_t number) const {
  auto found = std::find_if(blocks_.begin(), blocks_.end(), [&](auto& block) { return block.first == number; });
  return found == blocks_.end() ? nullptr : found->second;
}

block_transfer::block_transfer(recent_blocks& sent, block_ptr pvalue) : blocks_{sent} {
  if (pvalue && pvalue->size_bytes() <= recent_blocks::max_block_bytes)
    pvalue_ = std::move(pvalue);
  current = this;
}

} // namespace synod
