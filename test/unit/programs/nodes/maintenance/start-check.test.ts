import { join } from 'node:path';
import { expect, test } from 'vitest';
import { requireAbleToStart } from '../../../../../src/programs/nodes/maintenance/start-check.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { company, workstation } from '../install/workstation.ts';

const STORES = { valid: company().keyStore('h'), expired: company('Old', 1e12).keyStore('h') };

test.each([
  ['valid', 'valid', undefined],
  ['valid', 'expired', undefined],
  ['expired', 'valid', /nothing was stopped: the listener NODES .* has expired/],
  ['valid', 'missing', /nothing was stopped: the listener CLIENTS .* is not there/],
])(
  'with the certificates %s between nodes and %s for clients, the check says %s',
  async (nodes, clients, refusal) => {
    const here = workstation();
    for (const [name, content] of Object.entries(STORES)) here.write(name, content);
    const config = brokerConfig(`listeners=NODES://:9092,C://:9093,CLIENTS://:9094
listener.security.protocol.map=NODES:SSL,C:PLAINTEXT,CLIENTS:SSL
inter.broker.listener.name=NODES
log.dirs=${join(here.root, 'data')}
listener.name.nodes.ssl.keystore.location=${join(here.root, nodes)}
listener.name.clients.ssl.keystore.location=${join(here.root, clients)}`);
    const checked = requireAbleToStart(here.context, [{ path: '', overrides: [], config }]);
    if (refusal === undefined) await expect(checked).resolves.toBeUndefined();
    else await expect(checked).rejects.toThrow(refusal);
  },
);
