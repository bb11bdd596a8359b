import { launchOf, targetName } from '../../support/processes/broker-target.ts';
import { buildFranzGo, fetchKcat, installSystemPackages } from '../../support/clients/client-tools.ts';
import { Sandbox } from '../../support/faults/sandbox.ts';
import { commandOf } from '../../support/traffic/traffic.ts';
import type { Outcome } from './sandbox-main.ts';
import { SECOND_CLIENTS } from './testbed.ts';

export type CaseSandbox = Sandbox<Outcome>;

/** Fetches and builds all that the cases need. */
export async function sandboxForFaults(): Promise<CaseSandbox> {
  await installSystemPackages('libfaketime', 'e2fsprogs', 'bindfs');
  await launchOf(targetName());
  await fetchKcat();
  for (const client of ['franz-go', ...SECOND_CLIENTS] as const) await commandOf(client);
  await buildFranzGo('numbered');
  return sandboxForNames();
}

/** For the cases without other clients, disks and clocks. */
export function sandboxForNames(): Promise<CaseSandbox> {
  return Sandbox.of('test/faults/disks-and-networks/sandbox-main.ts');
}
