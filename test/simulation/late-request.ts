import { FetchRequest } from '../../src/common/protocol/messages/01-fetch.ts';
import { ApiVersionsRequest } from '../../src/common/protocol/messages/18-api-versions.ts';
import { BrokerHeartbeatRequest } from '../../src/common/protocol/messages/63-broker-heartbeat.ts';
import { leads, moveLeader, moveLeadersFrom } from './move-leader.ts';
import { type RequestInFlight, requestsInFlight } from './requests-in-flight.ts';
import { PATIENCE_MS, type ScenarioSteps } from './scenario-steps.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

/** These requests are in flight all the time, and would leave no chance to the others. */
const FREQUENT: ReadonlySet<number | undefined> = new Set([
  FetchRequest.apiKey,
  ApiVersionsRequest.apiKey,
  BrokerHeartbeatRequest.apiKey,
]);
/** A held request arrives so long after the safety phase at the latest, in ms. */
const AFTER_SAFETY_MS = 2_000;
/** The time for leaders to move away and back, in ms. */
const ROUND_TRIP_MS = 4_000;

/**
 * Any request between two nodes arrives many seconds late. Its sender sees a reset at once, or waits and closes the
 * connection when it gives up. Other faults go on meanwhile, or the receiver's partitions get other leaders and come back.
 * Returns the time that the scenario takes at most, in ms; the request may arrive after that.
 */
export function beginLateRequest(world: World, random: SimRandom, steps: ScenarioSteps): number | undefined {
  if (world.nodes.length < 2) return undefined;
  const wanted = new Map<number, boolean>();
  steps.soon(() => {
    for (const request of requestsInFlight(world)) {
      const { apiKey } = request;
      if (!wanted.has(apiKey)) wanted.set(apiKey, random.chance(FREQUENT.has(apiKey) ? 0.1 : 0.6));
      if (wanted.get(apiKey) !== true) continue;
      hold(world, random, steps, request);
      return true;
    }
    return false;
  }, PATIENCE_MS / 2);
  return PATIENCE_MS / 2 + ROUND_TRIP_MS;
}

function hold(world: World, random: SimRandom, steps: ScenarioSteps, request: RequestInFlight): void {
  const { connection, sender, receiver, apiKey } = request;
  const { client, server } = connection;
  const lateMs = Math.min(
    random.scaled(1_000, 20_000),
    world.options.safetyMs + AFTER_SAFETY_MS - world.nowMs,
  );
  if (random.chance(0.5)) connection.resetWithLateBytes(lateMs);
  else connection.stall('toServer', lateMs);
  const route = `from ${sender.process.name} to ${receiver.process.name}`;
  world.note(`a request with API key ${apiKey} ${route} is held for up to ${Math.round(lateMs)} ms`);
  let hasArrived = false;
  const arrive = (): void => {
    if (hasArrived) return;
    hasArrived = true;
    if (client.isClosed && !server.isClosed) world.sometimes('a request arrived after its sender had closed');
    client.outgoing.release();
  };
  world.scheduler.after(lateMs - 1, 'late request', arrive);

  const moved = random.chance(0.5) ? moveLeadersFrom(world, steps, receiver) : [];
  if (moved.length === 0) {
    steps.finish();
    return;
  }
  steps.when(() => {
    if (moved.some(where => leads(receiver, where))) return false;
    steps.later(random.scaled(100, 1_500), () => {
      for (const where of moved) moveLeader(world, steps, where, receiver);
      steps.when(() => {
        if (!moved.every(where => leads(receiver, where))) return false;
        if (!hasArrived) world.sometimes('a request arrived in a later reign of its receiver');
        world.scheduler.after(random.scaled(1, 500), 'late request', arrive);
        steps.finish();
        return true;
      });
    });
    return true;
  });
}
