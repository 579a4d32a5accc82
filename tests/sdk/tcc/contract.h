// What actions promise, in whatever database their records are kept. Each program that includes this says for
// which: INSTANTIATE_TEST_SUITE_P(OnX, ActionsContract, Values(&make_x)); likewise HookContract and
// StepsContract.
#pragma once

#include "tests/sdk/tcc/hook_contract.h"
#include "tests/sdk/tcc/ledger.h"
#include "tests/sdk/tcc/step_contract.h"
#include "tests/sdk/tcc/table_contract.h"
#include "tests/sdk/tcc/tcc_contract.h"
