import { h } from 'preact';
import type { Topic } from '../../api.ts';
import { useFrame } from '../state/frame.ts';
import { changeQuery, link, navigate, parameter } from '../state/place.ts';
import { type Choices, queryPicker, searchBox, submitted } from '../ui/fields.ts';
import { html, type View } from '../ui/html.ts';
import { button } from '../ui/parts.ts';
import { empty } from '../ui/states.ts';
import { periodPicker } from './periods.ts';
import { RecordResults } from './record-results.ts';
import { chosenFormats, requestOf } from './search-request.ts';

export const ORDERS: Choices = [
  ['', 'Newest first'],
  ['oldest', 'Oldest first'],
];

/** The formats to choose from. The first is the default, and leaves no parameter in the URL. */
export function formatChoices(formats: readonly string[], prefix = ''): Choices {
  return formats.map((format, index) => [index === 0 ? '' : format, prefix + format]);
}

export function TopicRecords({ topic: { name: topic, partitions } }: { topic: Topic }): View {
  const { formats } = useFrame();
  const request = requestOf(topic);
  const search = submitted(({ text }) =>
    navigate(
      link('/search', {
        topic,
        text,
        ignoreCase: true,
        partitions: parameter('partitions'),
        fromTime: request.fromTime,
        toTime: request.toTime,
        columns: parameter('columns'),
        ...chosenFormats(),
      }),
    ),
  );
  const numbers = Array.from(
    { length: partitions },
    (_, index) => [`${index}`, `Partition ${index}`] as const,
  );
  const tools = [
    html`<form class="filter" onSubmit=${search}>${searchBox('Search this topic', { name: 'text' })}</form>`,
    periodPicker(request),
    queryPicker('partitions', 'Partition', [['', 'All partitions'], ...numbers]),
    queryPicker('order', 'Order', ORDERS),
    queryPicker('valueFormat', 'Format of values', formatChoices(formats, 'Values: ')),
    request.fromOffset !== undefined &&
      button(`From offset ${request.fromOffset}`, () => changeQuery({ fromOffset: undefined }), {
        icon: 'close',
      }),
  ];
  const isNarrowed =
    (request.partitions ?? request.fromOffset ?? request.fromTime ?? request.toTime) !== undefined;
  const none = isNarrowed
    ? empty('No records here', 'Choose another time or partition, or begin at another offset.')
    : empty(
        'No records',
        'Nothing was committed to this topic, or all has expired. Turn on Live to see records as they arrive.',
      );
  return h(RecordResults, { request, isSearch: false, tools, none });
}
