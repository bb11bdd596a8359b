import { beforeEach, describe, expect, it } from 'vitest';
import { DESCRIBE_CLIENT_QUOTAS } from '../../../../../src/common/protocol/messages/48-describe-client-quotas.ts';
import { ALTER_CLIENT_QUOTAS } from '../../../../../src/common/protocol/messages/49-alter-client-quotas.ts';
import type { BrokerServices } from '../../../../../src/broker/server/services/broker-services.ts';
import type { ControllerServices } from '../../../../../src/broker/server/services/controller-services.ts';
import { describeClientQuotas } from '../../../../../src/broker/server/handlers/48-describe-client-quotas.ts';
import { alterClientQuotas } from '../../../../../src/broker/server/handlers/49-alter-client-quotas.ts';
import { ControllerHarness } from '../../controller/support/controller-harness.ts';
import { ask } from './handler-harness.ts';

describe('the APIs of quotas', () => {
  let services: Partial<ControllerServices & BrokerServices>;
  let harness: ControllerHarness;

  beforeEach(async () => {
    harness = await ControllerHarness.started([1]);
    services = { controller: harness.controller, metadata: () => harness.loader.image() };
  });

  it.each([0, 1])('set and show quotas at version %i', async version => {
    const entity = [
      { entityType: 'client-id', entityName: null },
      { entityType: 'user', entityName: 'ä' },
    ];
    const altered = await ask(alterClientQuotas, services, ALTER_CLIENT_QUOTAS, version, {
      entries: [
        { entity, ops: [{ key: 'request_percentage', value: 12.5, remove: false }] },
        { entity: [{ entityType: 'ip', entityName: 'x' }], ops: [] },
      ],
      validateOnly: false,
    });
    expect(altered!.entries).toMatchObject([
      { errorCode: 0, errorMessage: null, entity },
      { errorCode: 42, entity: [{ entityType: 'ip', entityName: 'x' }] },
    ]);
    const all = { components: [], strict: false };
    const described = await ask(describeClientQuotas, services, DESCRIBE_CLIENT_QUOTAS, version, all);
    expect(described).toEqual({
      throttleTimeMs: 0,
      errorCode: 0,
      errorMessage: '',
      entries: [{ entity, values: [{ key: 'request_percentage', value: 12.5 }] }],
    });
    const refused = await ask(describeClientQuotas, services, DESCRIBE_CLIENT_QUOTAS, version, {
      components: [{ entityType: 'group', matchType: 0, match: 'g' }],
      strict: false,
    });
    expect(refused).toMatchObject({ errorCode: 35, entries: null });
  });

  it('show entities and values in the order of Apache Kafka 4.4', async () => {
    const keys = [
      'request_percentage',
      'consumer_byte_rate',
      'controller_mutation_rate',
      'producer_byte_rate',
    ];
    const entries = [...'abcde'].map(entityName => ({
      entity: [
        { entityType: 'user', entityName: 'ordered' },
        { entityType: 'client-id', entityName },
      ],
      ops: keys.map(key => ({ key, value: 5, remove: false })),
    }));
    await ask(alterClientQuotas, services, ALTER_CLIENT_QUOTAS, 1, { entries, validateOnly: false });
    const described = (await ask(describeClientQuotas, services, DESCRIBE_CLIENT_QUOTAS, 1, {
      components: [],
      strict: false,
    }))!.entries!;
    expect(described.map(({ entity }) => entity[0]!.entityName).join('')).toBe('cadeb');
    expect(described[0]!.values.map(({ key }) => key)).toEqual([
      'producer_byte_rate',
      'consumer_byte_rate',
      'controller_mutation_rate',
      'request_percentage',
    ]);
  });

  it.each([0, 1])('say of every entity that this is not the controller, at version %i', async version => {
    harness.quorum.elect(2);
    const entity = [{ entityType: 'user', entityName: 'u' }];
    const entries = [{ entity, ops: [{ key: 'producer_byte_rate', value: 1, remove: false }] }];
    const answer = await ask(alterClientQuotas, services, ALTER_CLIENT_QUOTAS, version, {
      entries,
      validateOnly: false,
    });
    expect(answer!.entries).toMatchObject([{ errorCode: 41, entity }]);
  });
});
