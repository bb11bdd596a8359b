import { checkBank } from '../../support/transactions/bank.ts';

/* The bank of `test/support/transactions/bank.ts` for five minutes. */

checkBank(300);
