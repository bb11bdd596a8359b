/*
 * The steps that only draw cases: the simulator and the month of routine. The gate and `all` run a few fixed seeds of
 * them, and `search` runs many fresh ones.
 */
import { readFileSync } from 'node:fs';
import { INSTALLS, MOUNTS } from './checks.mjs';
import { BROKER, DRIVERS, programs, tests } from './concerns.mjs';

/** The seeds that have found a fault: those of the simulator by their kind, and those of other steps by the step's name. */
export const FOUND = JSON.parse(readFileSync(new URL('found-seeds.json', import.meta.url), 'utf8'));

/**
 * The number of seeds of each kind of simulation. A search has at least as many as the simulator needs to demand that all
 * wanted states were reached.
 */
const SEEDS = {
  plain: { gate: 10, all: 10, search: 300 },
  tiered: { gate: 0, all: 20, search: 300 },
  backup: { gate: 4, all: 10, search: 60 },
  mirror: { gate: 2, all: 10, search: 100 },
  replacement: { gate: 0, all: 5, search: 100 },
  routine: { gate: 2, all: 8, search: 60 },
};
const KINDS = Object.keys(SEEDS);
/** A month takes a core for about five minutes. */
const MONTHS = 2;

const seedsFrom = (first, count) => Array.from({ length: count }, (_, index) => first + index);

function simulate(run, kind, seeds, ...flags) {
  const kindFlag = kind === 'plain' ? [] : [`--${kind}`];
  const list = seeds.length === 1 ? `${seeds[0]}..${seeds[0]}` : seeds.join();
  return run('npm', ['run', '--silent', 'simulate', '--', ...kindFlag, ...flags, '--seeds', list]);
}

const SIMULATOR = {
  concerns: [...BROKER, ...programs('nodes', 'restore'), ...tests('simulation', 'faults/month-of-routine')],
};

const counts = column =>
  KINDS.filter(kind => SEEDS[kind][column] > 0)
    .map(kind => `${SEEDS[kind][column]} ${kind}`)
    .join(', ');

/** @type {import('./steps.mjs').StepDefinition} */
export const SIMULATION = {
  ...SIMULATOR,
  name: 'simulation',
  summary: `the simulator's canary, and its seeds: ${counts('gate')}`,
  limitMinutes: 10,
  cores: 2,
  run: async (run, seed) => {
    for (const kind of KINDS.filter(each => SEEDS[each].gate > 0))
      await simulate(run, kind, seedsFrom(seed, SEEDS[kind].gate), '--verify', kind === 'plain' ? '10' : '0');
    // The canary is a deliberate defect: the leader answers acks=all alone. A simulator that misses it proves nothing.
    const flags = ['--mutant', 'canary', '--stop-on-failure', '--must-fail', '--json'];
    await simulate(run, 'plain', seedsFrom(1, 40), ...flags);
  },
};

/** @type {import('./steps.mjs').StepDefinition} */
export const MORE_SIMULATION = {
  ...SIMULATOR,
  name: 'more-simulation',
  summary: `the simulator's seeds that have found a fault, and more: ${counts('all')}`,
  limitMinutes: 20,
  concerns: [...SIMULATOR.concerns, '.ci/found-seeds.json'],
  run: async (run, seed) => {
    for (const kind of KINDS) {
      const { gate, all } = SEEDS[kind];
      const seeds = new Set([...FOUND.simulator[kind], ...seedsFrom(seed + gate, all)]);
      await simulate(run, kind, [...seeds], '--workers', '1');
    }
  },
};

/** @type {readonly import('./steps.mjs').StepDefinition[]} */
export const SIMULATION_SEARCHES = KINDS.map(kind => ({
  ...SIMULATOR,
  name: `${kind}-simulation`,
  summary: `${SEEDS[kind].search} ${kind} seeds of the simulator, which must reach all wanted states`,
  limitMinutes: 20,
  cores: 2,
  isSearched: true,
  run: async (run, seed) => {
    await simulate(run, kind, seedsFrom(seed, SEEDS[kind].search));
  },
}));

const MONTH_CHECK = 'test/faults/month-of-routine/';

/** @type {import('./steps.mjs').StepDefinition} */
export const ROUTINE = {
  name: 'routine',
  summary: `${MONTHS} seeds of a month of routine events, with real clients`,
  limitMinutes: 20,
  needsRoot: `${INSTALLS}, and ${MOUNTS}`,
  isQuiet: true,
  isSearched: true,
  gigabytes: 5,
  concerns: [
    ...BROKER,
    ...programs('nodes', 'tools'),
    ...DRIVERS,
    ...tests('faults/month-of-routine', 'faults/disks-and-networks', 'interop/tiered-storage'),
    'config/prometheus-rules.yml',
  ],
  checks: { paths: [MONTH_CHECK] },
  // The alert KafkaDiskFull watches the real file system.
  run: run =>
    run('.ci/own-disk.sh', ['npm', 'run', 'check', '--', MONTH_CHECK], { env: { SEEDS: `${MONTHS}` } }),
};
