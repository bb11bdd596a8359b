import { askOf, levelOf } from '../../../decoding/registry-requests.ts';
import { type Entry, RegistryAway } from '../../../decoding/schema-reader.ts';
import type { SchemaRegistry } from '../../../decoding/schema-registry.ts';
import { problemsAt } from '../../../registry/subjects/compatibility.ts';
import { parseJsonSchema } from '../../../registry/formats/json/json-format.ts';
import { whyUncheckable } from '../../../../broker/record-checks/worker-inspection.ts';
import { WORKER_MS } from '../../../../broker/record-checks/inspection-tasks.ts';
import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import { schemaTexts } from '../../../../common/schemas/check/compiled-schemas.ts';

/** Finds the faults of a schema that a registry accepts: brokers cannot check it, or it only seems compatible. */
export async function reviewSchema(
  registry: SchemaRegistry,
  subject: string,
  entry: Entry,
  compares: boolean,
): Promise<{ uncheckable: string | undefined; warnings: string[] }> {
  let uncheckable: string | undefined;
  try {
    const sources = await registry.sourcesOf(entry, subject);
    // Brokers see a descriptor in base64 only as the text that the registry prints.
    if (entry.schema.includes('{'))
      uncheckable = whyUncheckable(schemaTexts(String(entry.schemaType), sources), WORKER_MS);
    const latest = compares && entry.schemaType === 'JSON' ? await registry.latest(subject) : undefined;
    const level = latest && ((await levelOf(askOf(registry), subject)) ?? 'BACKWARD');
    if (latest?.schema.format !== 'json' || level === 'NONE') return { uncheckable, warnings: [] };
    const [seen, all] = [false, true].map(knowsAllDrafts => {
      const [own, other] = [sources, latest.sources].map(each =>
        parseJsonSchema(each.at(-1)!.text, { references: each.slice(0, -1), isNew: false, knowsAllDrafts }),
      );
      return problemsAt(level!, own!, other!, 'the latest version');
    });
    const cause = 'The registry ignores this rule, because "$schema" does not name a draft that has it.';
    return { uncheckable, warnings: seen!.length > 0 ? [] : all!.map(each => `${each} ${cause}`) };
  } catch (error) {
    if (!(error instanceof RegistryAway || error instanceof MalformedError)) throw error;
    return { uncheckable, warnings: [`Only the registry's verdict is complete: ${error.message}.`] };
  }
}
