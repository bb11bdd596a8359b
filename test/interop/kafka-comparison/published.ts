import { DESCRIBE_CLIENT_QUOTAS } from '../../../src/common/protocol/messages/48-describe-client-quotas.ts';
import { ALTER_CLIENT_QUOTAS } from '../../../src/common/protocol/messages/49-alter-client-quotas.ts';
import { BRIEF_PATIENCE_MS, WireClient } from '../../support/wire/wire-client.ts';
import type { Session } from '../../support/wire/session.ts';

const EXACT = 0;
/** Nobody has the name of the marker, and no client comes near this rate. */
const RATE = 1_000_000_000;

/**
 * A controller answers before the broker has acted on what it wrote. The broker reads in order: when it knows of a quota
 * that comes and goes it has acted on all before.
 */
export async function untilPublished(session: Session): Promise<void> {
  await untilRead(await session.connect(), session.name('marker'));
}

/** As {@link untilPublished}, for a check that has no session. */
export async function untilPublishedAt(port: number): Promise<void> {
  const client = await WireClient.open(port, { patienceMs: BRIEF_PATIENCE_MS });
  await untilRead(client, 'marker').finally(() => client.close());
}

async function untilRead(client: WireClient, name: string): Promise<void> {
  for (const remove of [false, true]) {
    await client.send(ALTER_CLIENT_QUOTAS, 1, {
      entries: [
        {
          entity: [{ entityType: 'user', entityName: name }],
          ops: [{ key: 'producer_byte_rate', value: RATE, remove }],
        },
      ],
      validateOnly: false,
    });
    const components = [{ entityType: 'user', matchType: EXACT, match: name }];
    for (let attempt = 0; ; attempt++) {
      const body = { components, strict: true };
      const answer = await client.send(DESCRIBE_CLIENT_QUOTAS, 1, body);
      if ((answer.entries?.length === 0) === remove) break;
      if (attempt === 2_000) throw new Error('the broker does not read what the controller writes');
      await new Promise(resolve => setTimeout(resolve, 10));
    }
  }
}
