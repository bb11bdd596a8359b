import { checkBank } from './bank.ts';

/*
 * The bank of `test/interop/clients/bank.ts`, for as long as fits into every run of the checks.
 * `test/interop/streams-and-connect` has it for long.
 */

checkBank(30);
