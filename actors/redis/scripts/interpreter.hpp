// Runs Lua scripts with equal results on all replicas.
#pragma once

#include "synod/actors/redis/scripts/lua_heap.hpp"
#include "synod/actors/role/state_machine.hpp"

#include <map>
#include <string>

struct lua_State;

namespace synod::redis {
class machine;
class work_budget;
} // namespace synod::redis

namespace synod::redis::scripts {

struct script {
  std::string_view sha;
  std::string_view code; ///< the source without its shebang
};

struct script_call {
  script what;
  arguments keys;
  arguments values;
  bool is_read_only;
  enum class growth : uint8_t { allowed, after_first_write, refused } may_grow;
};

/// Every script starts from an *image*: a copy of the heap with the libraries and the compiled script. It therefore sees nothing
/// of earlier scripts. Images are not replicated. A script pays for its compilation once in each command or transaction, whether
/// or not this replica has its image.
///
/// Bounds: those of `store_transaction` and `lua_heap`, and `image_limit_bytes` for the images of earlier transactions.
class interpreter {
public:
  static constexpr size_t image_limit_bytes = 32u << 20;

  interpreter();
  ~interpreter();

  /// Throws `refusal` if the script is invalid, or too expensive for the budget.
  void prepare(const script& what, machine& target);
  /// Runs the script that was prepared last, and writes its result or error. Aborts the transaction at a limit.
  void run(const script_call& call, machine& target, reply result);

private:
  struct image {
    std::string code; // Two scripts can have the same SHA-1.
    std::string bytes;
    uint64_t work = 0;    // of the compilation
    uint64_t paid_in = 0; // `work_budget::transactions`
  };

  image compile_image(std::string_view code, work_budget& budget);

  lua_heap heap_;
  lua_State* lua_ = nullptr; // in the heap; the same in all images
  std::string libraries_;    // the image without a script
  std::map<std::string, image, std::less<>> images_;
  size_t image_bytes_ = 0;
  const image* prepared_ = nullptr;
  uint64_t prepared_in_ = 0; // `work_budget::transactions`
};

} // namespace synod::redis::scripts
