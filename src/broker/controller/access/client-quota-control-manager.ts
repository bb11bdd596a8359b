import { addressBytes } from '../../../common/base/text/ip-address.ts';
import {
  IP_QUOTA_KEYS,
  QuotaEntityType,
  quotaValueProblem,
  USER_AND_CLIENT_QUOTA_KEYS,
} from '../../../common/config/keys/quota-keys.ts';
import {
  type ClientQuotaEntity,
  type ClientQuotaEntityPart,
  clientQuotaKey,
  sortedEntity,
} from '../../metadata/image/client-quotas-image.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { type MetadataRecord, metadataRecord } from '../../metadata/records/metadata-record.ts';
import { Errors, invalidRequest, KafkaError } from '../../../common/protocol/errors.ts';
import type {
  AlterClientQuotasRequest,
  AlterClientQuotasResponse,
} from '../../../common/protocol/messages/49-alter-client-quotas.ts';
import { atomicResult, attempt, type ControllerResult, errorFields } from '../controller-result.ts';

/** How many records one request may write. */
const MAX_RECORDS = 10_000;

type AlterEntry = AlterClientQuotasRequest['entries'][number];
export type AlterQuotasResult = AlterClientQuotasResponse['entries'][number];

/** Sets and removes client quotas. The entities of one request succeed or fail independently. */
export class ClientQuotaControlManager {
  /**
   * Returns one result for each entity. An entity gets INVALID_REQUEST if it is empty, has unknown or incompatible
   * types or an empty name, has a wrong or duplicate key, or has an invalid value. As in Kafka, a repeated entity is
   * refused but its first entry applies. For the whole request: POLICY_VIOLATION for more than {@link MAX_RECORDS}
   * changes.
   */
  alterClientQuotas(
    image: MetadataImage,
    { entries, validateOnly }: AlterClientQuotasRequest,
  ): ControllerResult<AlterQuotasResult[]> {
    const records: MetadataRecord[] = [];
    const results = new Map<string, AlterQuotasResult>();
    for (const entry of entries) {
      const entity = entityOf(entry);
      const key = clientQuotaKey(entity);
      const outcome = attempt(() => {
        if (results.has(key)) throw invalidRequest('an entity may be in a request only once');
        records.push(...changesOf(image, entity, entry));
      });
      results.set(key, { ...errorFields(outcome), entity: entity.map(part => ({ ...part })) });
    }
    if (records.length > MAX_RECORDS) {
      throw new KafkaError(Errors.POLICY_VIOLATION, `a request may change ${MAX_RECORDS} quotas: split it`);
    }
    return atomicResult(validateOnly ? [] : records, [...results.values()]);
  }
}

/** As in Kafka, the last name of a type counts. */
function entityOf({ entity }: AlterEntry): ClientQuotaEntity {
  const names = new Map(entity.map(({ entityType, entityName }) => [entityType, entityName]));
  return sortedEntity([...names].map(([entityType, entityName]) => ({ entityType, entityName })));
}

/** The records for the quotas that differ from the request. */
function changesOf(image: MetadataImage, entity: ClientQuotaEntity, { ops }: AlterEntry): MetadataRecord[] {
  const wanted = new Map<string, number | undefined>();
  for (const { key, value, remove } of ops) {
    if (wanted.has(key)) throw invalidRequest(`quota ${key} is in the request twice`);
    wanted.set(key, remove ? undefined : value);
  }
  const keys = keysOf(entity);
  const present = image.clientQuotas.quotas(entity);
  const records: MetadataRecord[] = [];
  for (const [key, value] of wanted) {
    if (value === present?.get(key)) continue;
    const type = keys.get(key);
    // A removal may name a quota key that this version does not know.
    if (value !== undefined) {
      if (type === undefined) throw invalidRequest(`there is no quota ${key} for ${describe(entity)}`);
      const problem = quotaValueProblem(type, value);
      if (problem !== undefined) throw invalidRequest(`the value of quota ${key} ${problem}`);
    }
    records.push(
      metadataRecord('ClientQuotaRecord', {
        entity: entity.map(part => ({ ...part })),
        key,
        value: value ?? 0,
        remove: value === undefined,
      }),
    );
  }
  return records;
}

/** The keys that quotas of an entity of this kind may have. */
function keysOf(entity: ClientQuotaEntity): typeof IP_QUOTA_KEYS {
  if (entity.length === 0) throw invalidRequest('the entity is empty');
  for (const { entityType, entityName } of entity) {
    if (!Object.values<string>(QuotaEntityType).includes(entityType)) {
      throw invalidRequest(`there is no entity type '${entityType}'`);
    }
    if (entityName === '') throw invalidRequest(`the name of the ${entityType} is empty`);
  }
  const ip = entity.find(part => part.entityType === QuotaEntityType.IP);
  if (ip === undefined) return USER_AND_CLIENT_QUOTA_KEYS;
  if (entity.length > 1) throw invalidRequest('an IP address goes with neither a user nor a client id');
  checkAddress(ip);
  return IP_QUOTA_KEYS;
}

/** Host names are not resolved, because their addresses may change. */
function checkAddress({ entityName }: ClientQuotaEntityPart): void {
  if (entityName === null) return;
  try {
    addressBytes(entityName);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw invalidRequest(error.message);
  }
}

function describe(entity: ClientQuotaEntity): string {
  return entity.map(part => `${part.entityType} ${part.entityName ?? '<default>'}`).join(', ');
}
