// Contract tests for actions, shared by all databases. A test program selects its database with
// INSTANTIATE_TEST_SUITE_P(OnX, ActionsContract, Values(&make_x)), and likewise for HookContract and
// StepsContract.
#pragma once

#include "tests/sdk/tcc/hook_contract.h"
#include "tests/sdk/tcc/ledger.h"
#include "tests/sdk/tcc/step_contract.h"
#include "tests/sdk/tcc/table_contract.h"
#include "tests/sdk/tcc/tcc_contract.h"
