// Your own roles. Link `synod::synod`. Includes CAF.
#pragma once

#include "synod/messages/cpp_standard.hpp"

#include "synod/messages/caf_version.hpp" // First, so that its error precedes those that it explains.

#include "synod/apps/library/roles/export_file.hpp"
#include "synod/apps/library/roles/interceptor.hpp"
#include "synod/apps/library/roles/learner.hpp"
#include "synod/apps/library/roles/role.hpp"
#include "synod/apps/library/roles/role_of.hpp"
#include "synod/apps/library/roles/stored.hpp"
#include "synod/synod.hpp"
