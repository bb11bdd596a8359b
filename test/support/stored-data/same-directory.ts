import { onTestFinished } from 'vitest';
import type { BrokerLaunch, BrokerProcess } from '../processes/broker-process.ts';
import { temporaryFolder } from '../processes/broker-target.ts';
import { ClusterProcess, type SingleNodeOptions } from '../processes/cluster-process.ts';
import { freePort } from '../processes/free-ports.ts';
import { odradek } from '../processes/odradek-process.ts';
import { releasedOdradek } from '../checkout/released-odradek.ts';

/**
 * A broker of a release and a broker of this version, with one data directory and the same ports. The release has
 * formatted the directory; neither runs yet. Both are removed at the end of the test.
 */
export async function onSameDirectory(
  commit: string,
  options: Partial<SingleNodeOptions>,
): Promise<{ released: BrokerProcess; current: BrokerProcess }> {
  const folder = temporaryFolder('released');
  const brokers: BrokerProcess[] = [];
  onTestFinished(async () => {
    for (const broker of brokers) await broker.dispose();
    folder.remove();
  });
  const shared = {
    dataDirectory: `${folder.path}/data`,
    port: await freePort(),
    controllerPort: await freePort(),
  };
  const create = async (launch: BrokerLaunch) => {
    const workDirectory = `${folder.path}/${launch.name}`;
    brokers.push(await ClusterProcess.createSingle(launch, { workDirectory, ...shared, ...options }));
    return brokers.at(-1)!;
  };
  return { released: await create(await releasedOdradek(commit)), current: await create(odradek()) };
}
