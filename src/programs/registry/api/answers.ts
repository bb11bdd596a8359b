import type { StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { formattedText } from '../subjects/schema-parsing.ts';
import type { Call } from './call.ts';

/** The fields of a schema that every answer has. Fields that are `undefined` are left out. */
export function schemaAnswer(call: Call, stored: StoredVersion, format = call.format) {
  const { guid, schemaType, references, metadata, ruleSet } = stored;
  const schema = formattedText(call.store, stored, format);
  return {
    guid,
    schemaType,
    references: references.length > 0 ? references : undefined,
    metadata,
    ruleSet,
    schema,
  };
}

export function versionAnswer(call: Call, stored: StoredVersion, format = call.format) {
  const { subject, version, id, timestampMs: ts, deleted } = stored;
  return { subject, version, id, ...schemaAnswer(call, stored, format), ts, deleted };
}
