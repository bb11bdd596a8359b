import { h } from 'preact';
import { link, parameter, topicLink } from '../state/place.ts';
import { useAnswer } from '../state/use-answer.ts';
import { heading } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import { loaded } from '../ui/states.ts';
import { RecordDetail } from './record-detail.ts';
import { chosenFormats } from './search-request.ts';

/** The page that the link to a record leads to. */
export function RecordView(): View {
  const [topic = '', partition = '', offset = ''] = ['topic', 'partition', 'offset'].map(name =>
    parameter(name),
  );
  const answer = useAnswer('GET /api/record', {
    topic,
    partition: Number(partition),
    offset,
    ...chosenFormats(),
  });
  const onward = link('/topic', { name: topic, partitions: partition, order: 'oldest', fromOffset: offset });
  return [
    heading({
      title: `Partition ${partition}, offset ${offset}`,
      parent: [topic, topicLink(topic)],
      actions: html`<a class="button" href=${onward}>Read on from here</a>`,
    }),
    loaded(answer, record => html`<div class="card">${h(RecordDetail, { record, isFromList: false })}</div>`),
  ];
}
