#include "synod/messages/roles.hpp"

#include <dlfcn.h>

#include <cstdio>

namespace synod {

namespace {

// Two versions of CAF define the same symbols, so a program with both links, and then crashes. Each user of CAF 0.18 or later
// calls `caf::core::init_global_meta_objects`. CMakeLists.txt makes that call an undefined reference, and GNU's linker adds this
// text.
[[gnu::used, gnu::section(".gnu.warning.__wrap__ZN3caf4core24init_global_meta_objectsEv")]] const char second_caf_text[] =
  "this program uses a later version of CAF, but Synod needs CAF 0.17.6, and a program cannot contain two";

/// The linker does not see every shared library, such as those of a program that loads Synod as a plugin.
[[gnu::constructor(101)]] void refuse_second_caf() {
  if (::dlsym(RTLD_DEFAULT, "_ZN3caf4core24init_global_meta_objectsEv")) {
    std::fputs("error: this program has loaded a later version of CAF, but Synod needs CAF 0.17.6\n", stderr);
    std::_Exit(1);
  }
}

} // namespace

void register_message_types(caf::actor_system_config& config) {
  config.add_message_types<caf::id_block::synod>();
  config.add_message_type<std::vector<caf::strong_actor_ptr>>("std::vector<caf::strong_actor_ptr>");
}

} // namespace synod
