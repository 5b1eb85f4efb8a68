// Runs Lua scripts with equal results on all replicas.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/apps/store/scripts/lua_constants.hpp"
#include "synod/apps/store/scripts/lua_heap.hpp"

#include <map>
#include <memory>
#include <string>

struct lua_State;

namespace synod::redis {
class machine;
} // namespace synod::redis

namespace synod::redis::scripts {

struct script {
  std::string_view sha;
  std::string_view code; ///< the source without its shebang
  /// The source is from the `script_cache`. Each source must be prepared before it enters that cache.
  bool is_from_cache = false;
};

struct script_call {
  script what;
  arguments keys;
  arguments values;
  bool is_read_only;
  enum class growth : uint8_t { allowed, after_first_write, refused } may_grow;
};

/// Every call starts from a copy of the same small heap, which has the tables of the libraries. It therefore sees nothing of
/// earlier calls. A compiled script is immutable, and stays outside of that heap. Compiled scripts are not replicated. A script
/// pays for its compilation once in each command or transaction, whether or not this replica has compiled it before.
///
/// Bounds: those of `store_transaction` and `lua_heap`, and `max_compiled_bytes` for the scripts of earlier transactions.
class interpreter {
public:
  static constexpr size_t max_compiled_bytes = 32u << 20;

  interpreter();
  ~interpreter();

  /// Throws `refusal` if the script is invalid, or too expensive for the budget.
  void prepare(const script& what, machine& target);
  /// Runs the script that was prepared last, and writes its result or error. Aborts the transaction at a limit.
  void run(const script_call& call, machine& target, reply result);

private:
  struct compiled_script {
    std::string code; // Two scripts can have the same SHA-1.
    std::unique_ptr<lua_constants> constants = std::make_unique<lua_constants>();
    const layout::prototype* bytecode = nullptr; // in `constants`
    uint64_t work = 0;                           // of the compilation
    uint64_t paid_in = 0;                        // `work_budget::transactions`
    bool matches_cache = false;                  // The `script_cache` has this code for the SHA-1, or none.

    bool has_code_of(const script& what) const { return (what.is_from_cache && matches_cache) || code == what.code; }
    size_t bytes() const { return code.size() + constants->bytes(); }
  };

  compiled_script compile_script(std::string_view code, machine& target);

  lua_heap heap_;
  lua_State* lua_ = nullptr; // in the heap
  lua_constants library_constants_;
  std::string image_; // of the heap; Lua's stack has the error handler, and a function that gets the bytecode of each script
  std::map<std::string, compiled_script, std::less<>> compiled_;
  size_t compiled_bytes_ = 0;
  const compiled_script* prepared_ = nullptr;
  uint64_t prepared_in_ = 0; // `work_budget::transactions`
};

} // namespace synod::redis::scripts
