/* Which steps of a run may run at the same time. */

/** @typedef {import('./steps.mjs').Step} Step */

/**
 * The first of the waiting steps that may start now, or `undefined`. Steps run together while their `cores` fit the machine.
 * `install` comes before all others, a quiet step has the machine to itself, and a step with `beside` gets only the time
 * that the steps named there leave idle.
 *
 * @param {readonly Step[]} waiting
 * @param {readonly Step[]} running
 * @param {number} cores of the machine
 * @returns {{ step: Step, isIdle: boolean } | undefined}
 */
export function nextStep(waiting, running, cores) {
  const hosts = (step, steps) => steps.filter(({ name }) => step.beside?.includes(name));
  const guest = waiting.find(step => hosts(step, running).length > 0);
  if (guest !== undefined) return { step: guest, isIdle: true };

  const candidates = waiting.filter(step => hosts(step, waiting).length === 0);
  const guests = running.filter(({ beside }) => beside !== undefined);
  const others = running.filter(step => !guests.includes(step));
  const share = step => (step.isQuiet || step.name === 'install' ? cores : Math.min(step.cores, cores));
  const free = cores - others.reduce((sum, step) => sum + share(step), 0);
  const step = candidates.find(
    each =>
      share(each) <= free &&
      // Any other step would starve one that has the lowest priority.
      guests.every(({ beside }) => beside.includes(each.name)) &&
      !running.some(({ holds = [] }) => holds.some(thing => each.holds?.includes(thing))),
  );
  return step && { step, isIdle: false };
}

/**
 * Runs all steps, each as soon as {@link nextStep} allows. `run` must not reject.
 *
 * @param {readonly Step[]} steps
 * @param {number} cores
 * @param {(step: Step, isIdle: boolean) => Promise<void>} run
 */
export async function runScheduled(steps, cores, run) {
  let waiting = steps;
  const running = new Map();
  while (waiting.length + running.size > 0) {
    const { step, isIdle } = nextStep(waiting, [...running.keys()], cores) ?? {};
    if (step === undefined) {
      await Promise.race(running.values());
    } else {
      waiting = waiting.filter(each => each !== step);
      running.set(
        step,
        run(step, isIdle).then(() => running.delete(step)),
      );
    }
  }
}
