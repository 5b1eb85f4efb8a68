#include "synod/messages/versions.hpp"

namespace synod {

const char* const release_version = SYNOD_VERSION;

} // namespace synod
