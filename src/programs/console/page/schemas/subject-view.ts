import { h } from 'preact';
import type { Subject, SubjectDiff } from '../../api.ts';
import { changeQuery, link, parameter, subjectLink, topicLink } from '../state/place.ts';
import { REFRESH_MS, useAnswer } from '../state/use-answer.ts';
import { type Choices, picker } from '../ui/fields.ts';
import { count } from '../ui/format.ts';
import { fact, heading, tabs } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import { anchor, card, copyButton } from '../ui/parts.ts';
import { inFull } from '../ui/shown-text.ts';
import { empty, loaded } from '../ui/states.ts';
import { type Column, rowLink, table } from '../ui/table.ts';
import { formatName } from './subjects-view.ts';

/** A longer diff gets no colours, because each coloured line is an element. */
const COLOURED_LINES_MAX = 5_000;
const LINE_KINDS: Readonly<Record<string, string>> = { '+': 'added', '-': 'removed', '@': 'muted' };

const REFERENCE_COLUMNS: Column<Subject['references'][number]>[] = [
  { title: 'Name', kind: 'text', cell: ({ name }) => name },
  {
    title: 'Subject',
    kind: 'text',
    cell: ({ subject, version }) => rowLink(subjectLink(subject, version > 0 ? version : undefined), subject),
  },
  { title: 'Version', kind: 'number', cell: ({ version }) => (version > 0 ? version : 'latest') },
];

export function SubjectView({ subject }: { subject: string }): View {
  const version = versionParameter('version');
  const answer = useAnswer(
    'GET /api/subject',
    { subject, ...(version !== undefined && { version }) },
    REFRESH_MS,
  );
  const found = answer.data;
  const facts = found && [
    fact('Format', formatName(found.format)),
    fact('Versions', count(found.versions.length)),
    found.level !== null && fact('Compatibility', found.level),
    found.name !== subject && fact('Stands for', found.name),
    found.topic !== null && fact('Topic', anchor(topicLink(found.topic), found.topic)),
  ];
  const show = (shown: Subject): View =>
    tabs({ name: subject, version }, [
      { id: 'schema', label: 'Schema', view: () => schemaCards(shown) },
      { id: 'diff', label: 'Differences', view: () => h(Differences, { subject: shown }) },
    ]);
  return [heading({ title: subject, parent: ['Schemas', link('/schemas')], facts }), loaded(answer, show)];
}

function versionParameter(name: string): number | undefined {
  return Number.parseInt(parameter(name) ?? '', 10) || undefined;
}

/** A list of the versions, the newest first, that sets one parameter of the URL. */
function versionPicker(name: string, label: string, versions: readonly number[], chosen: number): View {
  const choices: Choices = versions.map(each => [String(each), `${label} ${each}`] as const).reverse();
  return picker(label, String(chosen), choices, value => changeQuery({ [name]: value }));
}

function schemaCards({ name, version, versions, id, format, text, references }: Subject): View {
  const body = format === 'PROTOBUF' ? text : inFull({ text, json: true }, undefined);
  const tools = [copyButton('Copy', text), versionPicker('version', 'Version', versions, version)];
  // A reference without a context is in the context of its schema.
  const context = /^:\.[^:]*:/.exec(name)?.[0] ?? '';
  const rows = references.map(each =>
    each.subject.startsWith(':.') ? each : { ...each, subject: context + each.subject },
  );
  return [
    rows.length > 0 && card('References', table('references', REFERENCE_COLUMNS, rows)),
    card(`Version ${version}, id ${id}`, html`<pre class="card-body">${body}</pre>`, tools),
  ];
}

function Differences({ subject: { name, version, versions } }: { subject: Subject }): View {
  const from = versionParameter('from') ?? versions[versions.indexOf(version) - 1] ?? versions[1];
  const answer = useAnswer(
    'GET /api/subject-diff',
    from === undefined ? undefined : { subject: name, from, to: version },
  );
  if (from === undefined)
    return html`<div class="card">${empty('There is only one version', 'A difference needs two.')}</div>`;
  return card('Differences', loaded(answer, diffLines), [
    versionPicker('from', 'From version', versions, from),
    versionPicker('version', 'To version', versions, version),
  ]);
}

function diffLines({ from, to, lines }: SubjectDiff): View {
  if (lines.length === 0)
    return empty('No differences', `Versions ${from} and ${to} have the same text and references.`);
  const body =
    lines.length > COLOURED_LINES_MAX
      ? html`<span>${lines.join('\n')}</span>`
      : lines.map(line => html`<span class=${LINE_KINDS[line[0]!]}>${line}</span>`);
  return html`<pre class="diff">${body}</pre>`;
}
