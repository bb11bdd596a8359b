import { checkBank } from '../../support/transactions/bank.ts';

/*
 * The bank of `test/support/transactions/bank.ts`, for as long as fits into every run of the checks.
 * `test/interop/streams-and-connect` has it for long.
 */

checkBank(30);
