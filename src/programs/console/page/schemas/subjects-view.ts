import { h } from 'preact';
import type { SubjectRow } from '../../api.ts';
import { subjectLink } from '../state/place.ts';
import { count } from '../ui/format.ts';
import { heading } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import { usePagedTable } from '../ui/paged-table.ts';
import { empty } from '../ui/states.ts';
import { type Column, rowLink } from '../ui/table.ts';

const FORMATS = new Map([
  ['AVRO', 'Avro'],
  ['PROTOBUF', 'Protobuf'],
  ['JSON', 'JSON Schema'],
]);

export function formatName(format: string): string {
  return FORMATS.get(format) ?? format;
}

const COLUMNS: Column<SubjectRow, 'name'>[] = [
  { title: 'Subject', kind: 'text', sort: 'name', cell: ({ name }) => rowLink(subjectLink(name), name) },
  { title: 'Format', cell: ({ format }) => format && formatName(format) },
  { title: 'Compatibility', wide: true, cell: ({ level }) => level },
  { title: 'Latest version', kind: 'number', wide: true, cell: ({ version }) => count(version) },
];

export function SubjectsView(): View {
  return [heading({ title: 'Schemas' }), h(SubjectList, { topic: undefined })];
}

/** All subjects, or those of one topic. */
export function SubjectList({ topic }: { topic: string | undefined }): View {
  const none = empty(
    topic === undefined ? 'No subjects yet' : 'This topic has no subjects',
    html`A serializer registers its schema with its first record. You can also run${' '}
      <code>odradek schema register ${topic ?? 'TOPIC'}-value FILE</code>`,
  );
  return usePagedTable('GET /api/subjects', topic === undefined ? {} : { topic }, {
    noun: 'subject',
    columns: () => COLUMNS,
    none,
  });
}
