import { useState } from 'preact/hooks';
import type { InputBytes, PartSchema, Produce, WriterSchema } from '../../api.ts';
import { inFull } from '../ui/shown-text.ts';
import { useFrame } from '../state/frame.ts';
import { ask, badInput, problemOf } from '../state/requests.ts';
import { useAnswer } from '../state/use-answer.ts';
import { dialog } from '../ui/dialog.ts';
import { assignments, type Choices, checkbox, field, type Values } from '../ui/fields.ts';
import { html, type View } from '../ui/html.ts';
import { notice, prose } from '../ui/parts.ts';
import { failure } from '../ui/states.ts';
import { writtenMessage } from './record-actions.ts';

type Part = 'key' | 'value';

const FORMAT_NAMES = { avro: 'Avro', protobuf: 'Protobuf', json: 'JSON Schema' } as const;
const PLAIN_KINDS: Choices = [
  ['text', 'Text or JSON, as typed'],
  ['base64', 'Bytes, typed in Base64'],
];

/** Writes one record. A key or value that has a schema is encoded with it, unless the user insists on text. */
export function ProduceDialog({ topic, partitions }: { topic: string; partitions: number }): View {
  const { done } = useFrame();
  const { data: schemas, problem, reload } = useAnswer('GET /api/topic-schemas', { topic });
  const [chosen, setChosen] = useState<Partial<Record<Part, string>>>({});
  const [hasKey, setHasKey] = useState(false);
  const kindOf = (part: Part): string => {
    const kind = chosen[part] ?? 'schema';
    return kind === 'schema' && !schemas?.[part].schema ? 'text' : kind;
  };
  const schemaOf = (part: Part): WriterSchema | undefined =>
    kindOf(part) === 'schema' ? schemas![part].schema! : undefined;
  const parts: Part[] = hasKey ? ['key', 'value'] : ['value'];
  const risks = parts.flatMap(part =>
    schemas && kindOf(part) === 'text' ? risksOfText(part, schemas[part]) : [],
  );

  const run = async ({ key, value = '', headers, partition, insists }: Values): Promise<void> => {
    if (risks.length > 0 && insists === undefined)
      throw badInput('Nothing was written. To write text into this topic, tick the box.');
    const bytesOf = (part: Part, text: string): InputBytes =>
      kindOf(part) === 'base64' ? { base64: text.replace(/\s/g, '') } : text;
    const record = {
      key: key === undefined ? null : bytesOf('key', key),
      value: kindOf('value') === 'null' ? null : bytesOf('value', value),
      headers: assignments(headers, 'Headers').map(({ name, value }) => ({ key: name, value })),
      ...(partition && { partition: Number(partition) }),
    };
    const request: Produce = { topic, records: [record] };
    for (const part of parts) {
      const schema = schemaOf(part);
      if (schema !== undefined) request[`${part}Schema`] = schema.id;
    }
    const { written } = await ask('POST /api/produce', request).catch(error => {
      if (problemOf(error).code === 'stale-preview') reload();
      throw error;
    });
    done(writtenMessage(written));
  };
  const kindField = (part: Part, ...more: Choices): View => {
    const schema = schemas?.[part].schema;
    const onChange = (event: Event): void =>
      setChosen({ ...chosen, [part]: (event.target as HTMLSelectElement).value });
    const own: Choices = schema ? [['schema', `${FORMAT_NAMES[schema.format]}, typed as JSON`]] : [];
    return field({
      name: `${part}Kind`,
      label: `Kind of ${part}`,
      choices: [...own, ...PLAIN_KINDS, ...more],
      input: { value: kindOf(part), onChange, disabled: schemas === undefined },
    });
  };
  const onInput = (event: Event): void => setHasKey((event.target as HTMLInputElement).value !== '');
  const body = html`${problem && failure(problem, reload)}
    <div class="fields">
      ${field({ name: 'key', label: 'Key', input: { placeholder: 'None', onInput } })}${kindField('key')}
    </div>
    ${shownSchema('key', schemaOf('key'))}
    ${field({ name: 'value', label: 'Value', rows: 7, input: { disabled: kindOf('value') === 'null' } })}
    ${shownSchema('value', schemaOf('value'))}
    <div class="fields">
      ${kindField('value', ['null', 'No value (a tombstone)'])}
      ${field({
        name: 'partition',
        label: 'Partition',
        input: { type: 'number', min: 0, max: partitions - 1, placeholder: 'Chosen by the key' },
      })}
    </div>
    ${
      risks.length > 0 &&
      notice('warn', [
        risks.map(prose),
        prose('Consumers that expect a schema fail on text, and may stop at this record.'),
        checkbox('insists', 'Write text all the same'),
      ])
    }
    ${field({ name: 'headers', label: 'Headers', rows: 2, hint: 'Optional. One name=value in each line.' })}`;
  const submit = { label: 'Produce', disabled: schemas === undefined, run };
  return dialog({ title: `Produce to ${topic}`, body, submit });
}

function risksOfText(part: Part, { schema, doubt }: PartSchema): string[] {
  if (schema !== null) return [`The ${part}s of this topic have the schema ${schema.label}.`];
  return doubt === null ? [] : [doubt];
}

function shownSchema(part: Part, schema: WriterSchema | undefined): View {
  if (schema === undefined) return undefined;
  const { format, name, label, text } = schema;
  // An Avro schema may have comments, which the indenting of JSON would tear apart.
  const json = format !== 'protobuf' && !/\n|\/\*/.test(text);
  return html`<details class="schema">
    <summary>${`The ${part} is written${name === null ? '' : ` as ${name}`} with ${label}`}</summary>
    <div class="stack tight">
      <pre class="text-block" tabindex="0">${inFull({ text, json }, undefined)}</pre>
      ${format === 'protobuf' && html`<p class="muted">The field "@type" chooses another message by its full name.</p>`}
    </div>
  </details>`;
}
