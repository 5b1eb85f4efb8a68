// The main function of synod-ctl. Link `synod::control`.
#pragma once

#include "synod/messages/cpp_standard.hpp"

#include "synod/apps/control/run_control.hpp"
#include "synod/synod.hpp"
