/* Prints the Linux jobs of .github/workflows/checks.yml for an event, as JSON. The job without a step is the gate. */
import { STEPS } from './steps.mjs';

const tiers = ['schedule', 'workflow_dispatch'].includes(process.argv[2]) ? ['full', 'release'] : [];
const names = STEPS.filter(({ tier }) => tiers.includes(tier)).map(({ name }) => name);
process.stdout.write(`${JSON.stringify(['', ...names].map(step => ({ step })))}\n`);
