import { SimRandom } from '../../support/runtime/sim-random.ts';
import { CHORES } from './chores.ts';
import { MACHINE_EVENTS, type MachineEvent } from './machine-events.ts';
import { shuffled } from './scene.ts';

export type MachineEventName = keyof typeof MACHINE_EVENTS;
export type ChoreName = keyof typeof CHORES;

/** The events of one day overlap. The chores run one after the other. */
export interface Day {
  readonly event: MachineEventName;
  /** Strikes another node. */
  readonly second?: MachineEventName;
  readonly chores: readonly ChoreName[];
}

/** These lose no data and need no operator, so they can overlap with an event on another node. */
const SECOND_EVENTS = ['restart', 'kill', 'pause', 'busyMachine'] as const;
/** After these, a broker of the release keeps nothing that only an operator may delete. */
const CHORES_BEFORE_UPGRADE = ['deleteKeys', 'changeCleanupPolicy', 'electLeaders'] as const;

/** Draws a month in which every event and every chore occurs. It begins with the upgrade. */
export function drawMonth(seed: number): Day[] {
  const random = new SimRandom(seed, 'calendar');
  const names = Object.keys(MACHINE_EVENTS) as MachineEventName[];
  const events = shuffled(
    random,
    names.filter(name => name !== 'upgrade'),
  );
  // Four replicas need four brokers.
  const places = [events.indexOf('addBroker'), events.indexOf('removeBroker')];
  events[Math.min(...places)] = 'addBroker';
  events[Math.max(...places)] = 'removeBroker';
  const all = Object.keys(CHORES) as ChoreName[];
  const chores = shuffled(random, [...all, ...all.filter(name => name !== 'renewCertificates')]);
  const days = events.map((event, index): Day => {
    const { isAlone }: MachineEvent = MACHINE_EVENTS[event];
    return {
      event,
      ...(!isAlone && random.chance(0.4) ? { second: random.pick(SECOND_EVENTS) } : {}),
      chores: chores.filter((_, place) => place % events.length === index),
    };
  });
  return [{ event: 'upgrade', chores: shuffled(random, CHORES_BEFORE_UPGRADE) }, ...days];
}
