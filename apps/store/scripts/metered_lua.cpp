// Charges a script for the work that Lua does. Counting instructions is not enough, because one instruction or library call can
// take seconds. lua.cmake redirects the calls between Lua's object files to the functions synod_metered_NAME.
#include "synod/apps/store/scripts/lua.hpp"
#include "synod/apps/store/scripts/lua_layout.hpp"
#include "synod/apps/store/state/store_transaction.hpp"

#include <algorithm>
#include <bit>
#include <cctype>
#include <cmath>
#include <cstring>
#include <limits>

namespace synod::redis::scripts {

static_assert(LUA_VERSION_NUM == 501 && sizeof(void*) == 8, "lua_layout.hpp describes another Lua");

extern "C" {
extern const layout::value luaO_nilobject_; // the value of an absent key
void luaD_call(lua_State* lua, layout::value* function, int results);
int luaD_poscall(lua_State* lua, layout::value* first_result);
int luaD_precall(lua_State* lua, layout::value* function, int results);
[[noreturn]] void luaD_throw(lua_State* lua, int status);
const layout::value* luaH_get(layout::table* table, const layout::value* key);
int luaH_getn(layout::table* table);
const layout::value* luaH_getnum(layout::table* table, int key);
const layout::value* luaH_getstr(layout::table* table, const layout::string* name);
int luaH_next(lua_State* lua, layout::table* table, layout::value* key);
layout::value* luaH_set(lua_State* lua, layout::table* table, const layout::value* key);
layout::value* luaH_setnum(lua_State* lua, layout::table* table, int key);
void* luaF_findupval(lua_State* lua, layout::value* variable);
const char* luaX_token2str(void* lexer, int token);
}

namespace {

constexpr const char* large_block_error = "ERR a string or table of the script exceeds the memory limit of 128 MiB";

/// Returns the index of the node at which Lua starts to search for a key.
size_t first_node_of(size_t node_count, const layout::value& key) {
  auto mask = node_count - 1;
  auto low = static_cast<uint32_t>(key.bits), high = static_cast<uint32_t>(key.bits >> 32);
  if (key.type == LUA_TSTRING)
    return std::bit_cast<const layout::string*>(key.bits)->hash & mask;
  if (key.type == LUA_TNUMBER)
    return std::bit_cast<double>(key.bits) == 0 ? 0 : (low + high) % (mask | 1);
  return key.type == LUA_TNIL ? 0 : key.type == LUA_TBOOLEAN ? low & mask : low % (mask | 1);
}

/// The sign of a NaN differs between CPUs, and would select the chain for which a lookup pays.
const layout::value* portable_key(const layout::value* key) {
  static constexpr layout::value plain_nan{std::bit_cast<uint64_t>(std::numeric_limits<double>::quiet_NaN()), LUA_TNUMBER};
  return key->type == LUA_TNUMBER && std::isnan(std::bit_cast<double>(key->bits)) ? &plain_nan : key;
}

constexpr uint8_t small_table_bits = 3;
constexpr uint8_t large_table_bits = 14;

bool is_heap_large() {
  return running->heap.image().size() > lua_heap::kept_bytes;
}

/// Returns the price of passing all keys in the chain of this key.
uint64_t price_of_chain(const layout::table& table, const layout::value& key) {
  if (table.node_bits <= small_table_bits)
    return 0;
  uint64_t collisions = 0;
  for (auto* chained = table.nodes[first_node_of(table.node_count(), key)].next; chained; chained = chained->next)
    ++collisions;
  constexpr uint64_t ordinary_collisions = 8;
  auto is_far = table.node_bits > large_table_bits || (collisions > ordinary_collisions && is_heap_large());
  return collisions * (price::collision + (is_far && running->is_hardened ? price::far_collision : 0));
}

void charge_lookup(const layout::table& table, const layout::value& key) {
  auto misses = table.node_bits > large_table_bits ? price::cache_miss : table.array_size > 1 << 16 ? price::cache_miss / 3 : 0;
  charge(price::lookup + misses + price_of_chain(table, key));
}

/// If a key of another chain has the first node of a new key, Lua moves that key, and searches its chain.
void charge_displacement(const layout::table& table, const layout::value& key) {
  auto first = first_node_of(table.node_count(), key);
  if (auto& other = table.nodes[first]; other.content.type != LUA_TNIL && first_node_of(table.node_count(), other.key) != first)
    charge(price_of_chain(table, other.key));
}

layout::value number_value(int number) {
  return {std::bit_cast<uint64_t>(static_cast<double>(number)), LUA_TNUMBER};
}

/// Pays for the lookups by which Lua finds the length of a table that continues after its array: it doubles an index until the
/// element is nil, and then halves the distance.
void charge_length_search(layout::table& table) {
  constexpr uint64_t max_lua_int = INT32_MAX - 2;
  auto has = [&](uint64_t index) {
    charge_lookup(table, number_value(static_cast<int>(index)));
    return luaH_getnum(&table, static_cast<int>(index))->type != LUA_TNIL;
  };
  auto present = static_cast<uint64_t>(table.array_size), absent = present + 1;
  while (absent <= max_lua_int && has(absent))
    present = std::exchange(absent, 2 * absent);
  if (absent > max_lua_int) { // Lua then searches from the start.
    for (uint64_t index = 1; has(index);)
      ++index;
    return;
  }
  while (absent - present > 1) {
    auto middle = (present + absent) / 2;
    (has(middle) ? present : absent) = middle;
  }
}

/// Returns how many slots `next` has visited when it arrives at this key.
size_t slots_up_to(layout::table& table, const layout::value& key) {
  if (key.type == LUA_TNIL)
    return 0;
  auto slot = reinterpret_cast<uintptr_t>(luaH_get(&table, &key));
  auto array_size = static_cast<size_t>(table.array_size);
  if (auto index = (slot - reinterpret_cast<uintptr_t>(table.array)) / sizeof(layout::value); index < array_size)
    return index + 1;
  return array_size + (slot - reinterpret_cast<uintptr_t>(table.nodes)) / sizeof(layout::node) + 1;
}

/// Returns whether Lua must rebuild the table to set this key. Skips used nodes, as Lua's own search for a free one would.
bool is_full_for(layout::table& table, const layout::value& key) {
  while (table.last_free > table.nodes && table.last_free[-1].key.type != LUA_TNIL)
    --table.last_free;
  return table.last_free == table.nodes && table.nodes[first_node_of(table.node_count(), key)].content.type != LUA_TNIL
         && luaH_get(&table, &key) == &luaO_nilobject_;
}

/// Returns a bound for the collisions of a rebuild, for each size that Lua may choose. Keys can be spread well at one size, and
/// all collide at the next. The indexes that can move to the array are too dense for that.
[[gnu::noinline]] uint64_t collisions_of_rebuild(const layout::table& table) {
  std::vector<layout::value> keys;
  auto max_keys = static_cast<size_t>(table.array_size) + 1;
  auto max_array_index = static_cast<double>(running->is_hardened ? 2 * (max_keys + table.node_count()) : 1 << 26);
  for (auto& [content, key, next] : std::span{table.nodes, table.node_count()}) {
    auto number = key.type == LUA_TNUMBER ? std::bit_cast<double>(key.bits) : 0;
    max_keys += content.type != LUA_TNIL;
    if (content.type != LUA_TNIL && !(number >= 1 && number <= max_array_index && number == std::trunc(number)))
      keys.push_back(key);
  }
  uint64_t collisions = 0;
  for (auto size = std::bit_ceil(keys.size()); size <= std::bit_ceil(max_keys); size *= 2) {
    std::vector<uint32_t> chains(std::bit_ceil(keys.size()));
    for (auto& key : keys)
      collisions += ++chains[first_node_of(size, key) & (chains.size() - 1)];
    constexpr uint32_t ordinary_chain = 16; // Each further key may displace the end of the longest chain.
    if (running->is_hardened)
      collisions += keys.size() * (std::max(ordinary_chain, std::ranges::max(chains)) - ordinary_chain);
  }
  return collisions;
}

/// Calls `set`, as every write to a table does. If `set` has made space for the key, Lua has counted all keys of the table.
template <class Set>
layout::value* charge_growth(layout::table& table, const layout::value& key, Set set) {
  constexpr uint8_t harmless_table_bits = 6;
  running->heap.before_change(&table);
  if (table.node_bits > small_table_bits && running->is_hardened)
    charge_displacement(table, key);
  if (table.node_bits > harmless_table_bits && is_full_for(table, key))
    charge((table.node_count() + collisions_of_rebuild(table)) * price::collision);
  auto before = table;
  auto* slot = set();
  if (table.nodes != before.nodes || table.array_size != before.array_size)
    charge((static_cast<size_t>(before.array_size) + before.node_count()) * price::empty_slot);
  return slot;
}

/// A short string has Lua's own hash, so that tables have the same order as in Redis. That hash skips bytes of a long string. The
/// keys of 100,000 jobs could then have only 100 hashes.
uint32_t hash_of_string(std::string_view text) {
  constexpr size_t max_short_bytes = 31;
  if (text.size() > max_short_bytes)
    return static_cast<uint32_t>(hash_for_digest(text));
  auto hash = static_cast<uint32_t>(text.size());
  for (auto letter = text.rbegin(); letter != text.rend(); ++letter)
    hash ^= (hash << 5) + (hash >> 2) + static_cast<unsigned char>(*letter);
  return hash;
}

/// Returns the string with this text, or null if the table lacks it.
const layout::string* find_string(const layout::string_table& all, std::string_view text, uint32_t hash) {
  auto step = price::collision + (is_heap_large() && running->is_hardened ? price::far_collision : 0);
  for (auto* chained = all.bucket_of(hash); chained; chained = chained->next_in_bucket) {
    charge(step + (chained->hash == hash ? price::lookup + text.size() * price::byte : 0));
    if (chained->hash == hash && text == std::string_view{reinterpret_cast<const char*>(chained + 1), chained->size})
      return chained;
  }
  return nullptr;
}

// Anyone can compute texts with equal hashes. A script that reads thousands of them would exceed its limit, so a hardened script
// keeps its chains short, and puts further strings into a sorted set. The strings keep their hashes, and tables their order.

bool is_crowded(const layout::string* chain) {
  constexpr size_t max_chain_length = 8;
  size_t length = 0;
  for (; chain && length < max_chain_length; chain = chain->next_in_bucket)
    ++length;
  return length == max_chain_length;
}

void charge_crowded_search(std::string_view text) {
  constexpr size_t compared_bytes_per_unit = 8;
  charge(std::bit_width(running->crowded_strings.size()) * (price::far_collision + text.size() / compared_bytes_per_unit));
}

const layout::string* find_crowded_string(std::string_view text) {
  charge_crowded_search(text);
  auto found = running->crowded_strings.find(text);
  return found == running->crowded_strings.end() ? nullptr : reinterpret_cast<const layout::string*>(found->data()) - 1;
}

void add_crowded_string(const layout::string& added) {
  constexpr size_t node_bytes = 64;
  const std::string_view text{reinterpret_cast<const char*>(&added + 1), added.size};
  charge_crowded_search(text);
  reserve_memory(node_bytes);
  running->crowded_strings.insert(text);
}

const layout::string* add_string(lua_State* lua, std::string_view text, uint32_t hash) {
  auto bytes = sizeof(layout::string) + text.size() + 1;
  auto* constants = running->new_constants;
  auto* block = static_cast<char*>(constants ? constants->allocate(bytes) : reallocate(nullptr, nullptr, 0, bytes));
  *std::copy(text.begin(), text.end(), block + sizeof(layout::string)) = '\0';
  auto& all = *layout_of(lua).strings;
  auto*& first = all.bucket_of(hash);
  auto* made = new (block) layout::string{first, LUA_TSTRING, 0, 0, hash, text.size()};
  if (running->is_hardened && !constants && is_crowded(first))
    add_crowded_string(*made);
  else
    first = made;
  if (++all.strings > all.bucket_count)
    luaS_resize(lua, static_cast<int>(2 * all.bucket_count));
  return made;
}

void charge_call(lua_State* lua) {
  charge(price::call + static_cast<uint64_t>(lua_gettop(lua)) * price::stack_slot);
}

/// The compiler searches the variables and upvalues of all enclosing functions for each name, and a list of jumps for each
/// condition.
uint64_t compilation_work(std::string_view source) {
  constexpr uint64_t max_variables = 200; // of one function
  uint64_t words = 0, jumps = 0, functions = 1, variables = static_cast<uint64_t>(std::count(source.begin(), source.end(), ','));
  auto is_letter = [](char chained) { return std::isalpha(static_cast<unsigned char>(chained)) != 0; };
  for (auto end = source.begin(); (end = std::find_if(end, source.end(), is_letter)) != source.end(); ++words) {
    auto start = std::exchange(end, std::find_if_not(end, source.end(), is_letter));
    std::string_view word{start, end};
    jumps += word == "and" || word == "or" || word == "elseif" || word == "break";
    functions += word == "function";
    variables += word == "local";
  }
  auto nesting_work = std::min<uint64_t>(functions - 1, LUAI_MAXCCALLS) * (8 + std::min<uint64_t>(variables, LUAI_MAXUPVALUES));
  return 2 * jumps * jumps + words * (std::min(variables, functions * max_variables) + nesting_work);
}

} // namespace

void reserve_memory(size_t bytes) {
  if (running->is_hardened && !running->heap.try_reserve(bytes))
    stop(store_transaction::memory_error);
}

std::span<char> script_text::append(std::string_view part) {
  auto start = bytes_.size(), size = start + part.size();
  if (size > lua_heap::max_block_bytes && running->is_hardened)
    stop(large_block_error);
  reserve_buffer(reserved_bytes_, size);
  return std::span{bytes_.append(part)}.subspan(start);
}

void* reallocate(void*, void* block, size_t old_bytes, size_t bytes) {
  if (bytes <= old_bytes)
    return bytes == 0 ? nullptr : block;
  if (bytes > lua_heap::max_block_bytes)
    stop(large_block_error);
  charge(price::allocation + bytes * price::byte + (is_heap_large() ? 2 * price::cache_miss : 0));
  auto* grown = running->heap.grow(block, old_bytes, bytes);
  if (!grown)
    stop(store_transaction::memory_error);
  return grown;
}

void count_instructions(lua_State* lua) {
  static constexpr int interval = 256;
  lua_sethook(
    lua,
    [](lua_State* state, lua_Debug*) { // A single instruction can clear all variables of a function.
      charge(interval * (price::instruction + static_cast<uint64_t>(lua_gettop(state)) / 8));
    },
    LUA_MASKCOUNT, interval);
}

bool compile(lua_State* lua, std::string_view source, const char* name) {
  if (source.starts_with(LUA_SIGNATURE[0])) {
    lua_pushliteral(lua, "bytecode is not allowed");
    return false;
  }
  charge(source.size() * price::source_byte);
  charge(compilation_work(source));
  running->source_bytes += source.size();
  return luaL_loadbuffer(lua, source.data(), source.size(), name) == 0;
}

extern "C" {

// -- calls --------------------------------------------------------------------

int synod_metered_luaD_precall(lua_State* lua, layout::value* function, int results) {
  charge_call(lua);
  return luaD_precall(lua, function, results);
}

/// Starts iterators, metamethods and the callbacks of library functions. A nested `pcall` moves all its arguments again.
void synod_metered_luaD_call(lua_State* lua, layout::value* function, int results) {
  charge_if_hardened(price::call + static_cast<uint64_t>(layout_of(lua).top - function) * price::stack_slot);
  luaD_call(lua, function, results);
}

int synod_metered_luaD_poscall(lua_State* lua, layout::value* first_result) {
  charge_call(lua);
  return luaD_poscall(lua, first_result);
}

void synod_metered_luaD_throw(lua_State* lua, int status) {
  charge_error();
  luaD_throw(lua, status);
}

/// For each variable of a new closure, Lua searches the variables that other closures use.
void* synod_metered_luaF_findupval(lua_State* lua, layout::value* variable) {
  charge(price::lookup + static_cast<uint64_t>(lua_gettop(lua)));
  return luaF_findupval(lua, variable);
}

/// `error` passes as many frames as its level says.
int synod_metered_lua_getstack(lua_State* lua, int level, lua_Debug* found) {
  charge_if_hardened(static_cast<uint64_t>(std::clamp(level, 0, LUAI_MAXCALLS)) * price::stack_slot);
  return lua_getstack(lua, level, found);
}

/// A library function calls this before it returns many values.
int synod_metered_lua_checkstack(lua_State* lua, int slots) {
  charge(static_cast<uint64_t>(std::clamp(slots, 0, LUAI_MAXCSTACK)) * price::instruction * 2);
  return lua_checkstack(lua, slots);
}

// -- tables -------------------------------------------------------------------

const layout::value* synod_metered_luaH_get(layout::table* table, const layout::value* key) {
  key = portable_key(key);
  charge_lookup(*table, *key);
  return luaH_get(table, key);
}

/// Looks for a metamethod. Lua notes in the table that it lacks one, and then skips this call. So that note must not reach the
/// next script, whose work would then depend on the history of the replica.
const layout::value* synod_metered_luaH_getstr(layout::table* table, const layout::string* name) {
  if (running->is_hardened)
    charge_lookup(*table, {std::bit_cast<uint64_t>(name), LUA_TSTRING});
  auto* found = luaH_getstr(table, name);
  if (found->type == LUA_TNIL)
    running->heap.before_change(table);
  return found;
}

layout::value* synod_metered_luaH_set(lua_State* lua, layout::table* table, const layout::value* key) {
  key = portable_key(key);
  charge_lookup(*table, *key);
  return charge_growth(*table, *key, [=] { return luaH_set(lua, table, key); });
}

const layout::value* synod_metered_luaH_getnum(layout::table* table, int key) {
  if (key > 0 && key <= table->array_size)
    charge(price::lookup);
  else
    charge_lookup(*table, number_value(key));
  return luaH_getnum(table, key);
}

layout::value* synod_metered_luaH_setnum(lua_State* lua, layout::table* table, int key) {
  if (key > 0 && key <= table->array_size)
    charge(price::lookup);
  else
    charge_lookup(*table, number_value(key));
  return charge_growth(*table, number_value(key), [=] { return luaH_setnum(lua, table, key); });
}

/// The compiler collects its names with this.
layout::value* synod_metered_luaH_setstr(lua_State* lua, layout::table* table, const layout::string* name) {
  layout::value key{std::bit_cast<uint64_t>(name), LUA_TSTRING};
  return synod_metered_luaH_set(lua, table, &key);
}

/// The length takes a binary search. If the table has keys near the largest integer, Lua searches from the start instead.
int synod_metered_luaH_getn(layout::table* table) {
  auto is_array_full = table->array_size == 0 || table->array[table->array_size - 1].type != LUA_TNIL;
  if (is_array_full && table->node_bits > small_table_bits && running->is_hardened)
    charge_length_search(*table);
  auto length = luaH_getn(table);
  auto steps = static_cast<uint64_t>(std::bit_width(static_cast<unsigned>(length)));
  auto last = static_cast<int64_t>(table->array_size) + 1;
  while (2 * last < INT32_MAX)
    last *= 2;
  auto is_linear = synod_metered_luaH_getnum(table, static_cast<int>(last))->type != LUA_TNIL;
  charge((is_linear ? static_cast<uint64_t>(length) : steps) * price::instruction);
  return length;
}

/// Replaces `key` by the next one. Lua passes all empty slots on the way.
int synod_metered_luaH_next(lua_State* lua, layout::table* table, layout::value* key) {
  *key = *portable_key(key);
  charge_lookup(*table, *key);
  auto previous = *key;
  auto has_more = luaH_next(lua, table, key);
  if (has_more && running->is_hardened)
    charge(price_of_chain(*table, *key)); // for `slots_up_to`
  auto slots = static_cast<size_t>(table->array_size) + table->node_count();
  auto passed = (has_more ? slots_up_to(*table, *key) : slots) - slots_up_to(*table, previous);
  charge(2 * price::lookup + std::min(passed, slots) * price::empty_slot);
  return has_more;
}

// -- strings ------------------------------------------------------------------

/// Finds or creates a string. Lua's own function would not find those of `lua_constants`.
const layout::string* synod_metered_luaS_newlstr(lua_State* lua, const char* bytes, size_t size) {
  constexpr size_t hashed_bytes_per_unit = 4;
  charge(size / hashed_bytes_per_unit);
  std::string_view text{bytes, size};
  auto hash = hash_of_string(text);
  const auto* own = layout_of(lua).strings;
  for (auto* table : {own, running->library_strings, running->script_strings})
    if (auto* found = table ? find_string(*table, text, hash) : nullptr)
      return found;
  auto* crowded = running->crowded_strings.empty() ? nullptr : find_crowded_string(text);
  return crowded ? crowded : add_string(lua, text, hash);
}

/// For an unclosed bracket, Lua would create the strings of both brackets, in an order that depends on the CPU.
const char* synod_metered_luaX_token2str(void* lexer, int token) {
  return token == '(' ? "(" : token == '{' ? "{" : luaX_token2str(lexer, token);
}

int synod_metered_memcmp(const void* first, const void* second, size_t bytes) {
  charge(price::lookup + bytes * price::byte);
  return std::memcmp(first, second, bytes);
}

int synod_metered_strcoll(const char* first, const char* second) {
  size_t equal = 0;
  while (first[equal] != 0 && first[equal] == second[equal])
    ++equal;
  charge(price::lookup + equal * price::byte);
  return static_cast<unsigned char>(first[equal]) - static_cast<unsigned char>(second[equal]);
}

// -- the buffers of cjson, which start with their size ------------------------

void* synod_metered_realloc(void* block, size_t bytes) {
  auto* old = block ? static_cast<size_t*>(block) - 1 : nullptr;
  auto total = std::min(bytes, lua_heap::max_block_bytes) + sizeof(size_t);
  charge(std::min(bytes, lua_heap::max_block_bytes) * price::byte); // cjson fills its buffers byte by byte.
  auto* grown = static_cast<size_t*>(reallocate(nullptr, old, old ? *old : 0, total));
  *grown = total;
  return grown + 1;
}

void* synod_metered_malloc(size_t bytes) {
  return synod_metered_realloc(nullptr, bytes);
}

void synod_metered_free(void*) {}

// Debian compiles its static Lua for executables, so Lua reaches only variables of its own program or shared library.
[[gnu::visibility("hidden")]] FILE *synod_lua_stdin = stdin, *synod_lua_stdout = stdout, *synod_lua_stderr = stderr;

} // extern "C"

} // namespace synod::redis::scripts
