import { useState } from 'preact/hooks';
import type { InputBytes, PartSchema, Produce, WriterSchema } from '../../api.ts';
import { inFull, withQuotedNames } from '../ui/shown-text.ts';
import { ChangeSender } from '../state/change-sender.ts';
import { badInput, problemOf } from '../state/requests.ts';
import { useAnswer } from '../state/use-answer.ts';
import { dialog, useOwnDialog } from '../ui/dialog.ts';
import { assignments, type Choices, checkbox, field, type Values } from '../ui/fields.ts';
import { html, type View } from '../ui/html.ts';
import { button, notice, prose } from '../ui/parts.ts';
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
  const { finish } = useOwnDialog();
  const [sender] = useState(() => new ChangeSender());
  // JSON is broken while it is being typed, so that warning waits for the first attempt.
  const [wasTried, setTried] = useState(false);
  const { data: schemas, problem, reload } = useAnswer('GET /api/topic-schemas', { topic });
  const [chosen, setChosen] = useState<Partial<Record<Part, string>>>({});
  const [texts, setTexts] = useState({ key: '', value: '' });
  const kindOf = (part: Part): string => {
    const kind = chosen[part] ?? 'schema';
    return kind === 'schema' && !schemas?.[part].schema ? 'text' : kind;
  };
  const schemaOf = (part: Part): WriterSchema | undefined =>
    kindOf(part) === 'schema' ? schemas![part].schema! : undefined;
  const parts: Part[] = texts.key !== '' ? ['key', 'value'] : ['value'];
  const risks = parts.flatMap(part =>
    schemas && kindOf(part) === 'text' ? risksOfText(part, schemas[part]) : [],
  );
  const flaws = parts.flatMap(part => (kindOf(part) === 'text' ? flawsOfJson(part, texts[part]) : []));

  const run = async ({ key, value = '', headers, partition, insists }: Values): Promise<void> => {
    setTried(true);
    if (risks.length > 0 && insists === undefined)
      throw badInput('Nothing was written. To write text into this topic, tick the box.');
    if (flaws.length > 0 && insists === undefined)
      throw badInput('Nothing was written. Correct the JSON, or tick the box to write it as it is.');
    const bytesOf = (part: Part, text: string): InputBytes => {
      if (kindOf(part) === 'base64') return { base64: text.replace(/\s/g, '') };
      const isJson = [text, schemaOf(part)?.template ?? ''].every(each => /^\s*[[{]/.test(each));
      return isJson ? withQuotedNames(text) : text;
    };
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
    const { written } = await sender.send('POST /api/produce', request).catch(error => {
      if (problemOf(error).code === 'stale-preview') reload();
      throw error;
    });
    finish(writtenMessage(written));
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
  const inputOf = (part: Part) => ({
    value: texts[part],
    placeholder: part === 'key' ? 'None' : schemaOf(part)?.template,
    disabled: kindOf(part) === 'null',
    onInput(event: Event): void {
      const text = (event.target as HTMLInputElement).value;
      setTexts(old => (schemaOf('value') && pastedRow(text)) ?? { ...old, [part]: text });
    },
  });
  const schemaView = (part: Part): View => {
    const schema = schemaOf(part);
    const fill = (): void =>
      setTexts({
        ...texts,
        [part]: part === 'key' ? schema!.template.replace(/\n */g, '') : schema!.template,
      });
    return [
      schema?.template &&
        html`<div>${button(`Fill in a template of the ${part}`, fill, { disabled: texts[part] !== '' })}</div>`,
      shownSchema(part, schema),
    ];
  };
  const body = html`${problem && failure(problem, reload)}
    <div class="fields">
      ${field({ name: 'key', label: 'Key', input: inputOf('key') })}${kindField('key')}
    </div>
    ${schemaView('key')}
    ${field({ name: 'value', label: 'Value', rows: 7, input: inputOf('value') })}
    ${schemaView('value')}
    <div class="fields">
      ${kindField('value', ['null', 'No value (a tombstone)'])}
      ${field({
        name: 'partition',
        label: 'Partition',
        input: { type: 'number', min: 0, max: partitions - 1, placeholder: 'Chosen by the key' },
      })}
    </div>
    ${
      (risks.length > 0 || (wasTried && flaws.length > 0)) &&
      notice('warn', [
        risks.map(prose),
        risks.length > 0 &&
          prose('Consumers that expect a schema fail on text, and may stop at this record.'),
        wasTried && flaws.map(prose),
        checkbox('insists', 'Write text all the same'),
      ])
    }
    ${field({ name: 'headers', label: 'Headers', rows: 2, hint: 'Optional. One name=value in each line.' })}`;
  const submit = { label: 'Produce', disabled: schemas === undefined, run };
  return dialog({ title: `Produce to ${topic}`, body, submit });
}

/** The key and value of a whole row that was copied from a list of records. Tabs separate its cells. */
function pastedRow(text: string): Record<Part, string> | undefined {
  const cells =
    /^[^{["]*?\s\d+\t\d+\t(.*)\t\s*(?:avro|protobuf|json)[\w\s.]*$/s.exec(text)?.[1]?.split('\t') ?? [];
  return cells.length < 2
    ? undefined
    : { key: cells[0] === 'null' ? '' : cells[0]!, value: cells.at(-1)!.trim() };
}

function risksOfText(part: Part, { schema, doubt }: PartSchema): string[] {
  if (schema !== null) return [`The ${part}s of this topic have the schema ${schema.label}.`];
  return doubt === null ? [] : [doubt];
}

/** Text that begins like an object, an array or a member. A line of a log such as `[INFO] started` does not. */
const LIKE_JSON = /^\s*(\{|\[\s*[[{"']|\[.*\]\s*$|"[^"]*"\s*:)/s;

function flawsOfJson(part: Part, text: string): string[] {
  try {
    if (LIKE_JSON.test(text)) JSON.parse(text);
    return [];
  } catch (error) {
    const cause = (error as Error).message;
    return [
      `The ${part} looks like JSON, but is not valid: ${cause}. Consumers that expect JSON fail on it.`,
    ];
  }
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
