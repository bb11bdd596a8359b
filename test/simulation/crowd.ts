import { ifAnswered } from './clients/plain-requests.ts';
import { ProtocolConnection } from './clients/protocol-connection.ts';
import type { ScenarioSteps } from './scenario-steps.ts';
import { BROKER_PORT, CONTROLLER_PORT } from './sim-node.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

const NAME = 'crowd';
const CONNECT_MS = 5_000;

/**
 * Idle clients open as many connections to one node as it has descriptors, and keep those that it admits. The node's logs
 * must still get their files. Returns the time that this takes, in ms.
 */
export function beginCrowd(world: World, random: SimRandom, steps: ScenarioSteps): number | undefined {
  const { descriptorLimit } = world.options;
  const { host, isUp, isBroker, process } = random.pick(world.nodes);
  if (descriptorLimit === undefined || !isUp || world.reached.has('fault crowd')) return undefined;
  world.note(`${descriptorLimit} idle clients connect to ${process.name}`);
  const runtime = world.runtimeFor(NAME);
  const address = { host, port: isBroker ? BROKER_PORT : CONTROLLER_PORT };
  const admitted: ProtocolConnection[] = [];
  let isOver = false;
  const connect = async (): Promise<void> => {
    const connection = await ifAnswered(
      ProtocolConnection.open(runtime, address, NAME, CONNECT_MS, () => {}),
    );
    if (connection === undefined) world.sometimes('a node refused a connection of a crowd');
    else if (isOver) connection.destroy('the crowd has left');
    else admitted.push(connection);
  };
  const arrivalMs = random.scaled(1, 500);
  for (let count = 0; count < descriptorLimit; count++)
    steps.later(random.next() * arrivalMs, () => void connect());
  steps.onEnd(() => {
    isOver = true;
    for (const connection of admitted) connection.destroy('the crowd has left');
  });
  return arrivalMs + random.scaled(500, 3_000);
}
