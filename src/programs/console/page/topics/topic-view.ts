import { h } from 'preact';
import type { ConfigEntry, Topic } from '../../api.ts';
import { ProduceDialog } from '../actions/produce-dialog.ts';
import {
  changeConfigDialog,
  deleteTopicDialog,
  emptyTopicDialog,
  validationDialog,
} from '../actions/topic-actions.ts';
import { groupColumns } from '../groups/groups-view.ts';
import { TopicRecords } from '../records/topic-records.ts';
import { SubjectList } from '../schemas/subjects-view.ts';
import { useFrame } from '../state/frame.ts';
import { link } from '../state/place.ts';
import { REFRESH_MS, useAnswer } from '../state/use-answer.ts';
import { configTable } from '../ui/config-table.ts';
import { count, size } from '../ui/format.ts';
import { fact, heading, tabs } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import { usePagedTable } from '../ui/paged-table.ts';
import { anchor, button, iconButton, muted, notice, prose, warnings } from '../ui/parts.ts';
import { empty, loaded } from '../ui/states.ts';
import { WhyCard, whyButton } from '../ui/why.ts';
import { TopicPartitions } from './topic-partitions.ts';
import { healthBadge, keeping, sizeText, withWaiting } from './topics-view.ts';

export function TopicView({ topic }: { topic: string }): View {
  const { readOnly, open } = useFrame();
  const answer = useAnswer('GET /api/topic', { topic }, REFRESH_MS);
  const found = answer.data;
  const mayChange = !readOnly && found?.internal === false;
  const actions = found && [
    found.tier !== null && whyButton({ question: 'tier', topic }, 'How is the tier?'),
    found.health !== 'ok' && whyButton({ question: 'isr', topic }, 'Why out of sync?'),
    whyButton({ question: 'healing', topic }, 'Healing', 'quiet'),
    mayChange &&
      button('Produce', () => open(h(ProduceDialog, { topic, partitions: found.partitions })), {
        icon: 'send',
        kind: 'primary',
        disabled: found.mirror !== null,
      }),
  ];
  const show = (described: Topic): View =>
    tabs({ name: topic }, [
      { id: 'records', label: 'Records', view: () => h(TopicRecords, { topic: described }) },
      { id: 'partitions', label: 'Partitions', view: () => h(TopicPartitions, { topic: described }) },
      { id: 'groups', label: 'Groups', view: () => h(TopicGroups, { topic }) },
      { id: 'schemas', label: 'Subjects', view: () => h(SubjectList, { topic }) },
      { id: 'config', label: 'Configuration', view: () => h(TopicConfig, { topic }) },
      ...(mayChange
        ? [{ id: 'remove', label: 'Empty or delete', view: () => h(TopicDeletion, { topic }) }]
        : []),
    ]);
  return [
    heading({ title: topic, parent: ['Topics', link('/topics')], facts: found && factsOf(found), actions }),
    warnings(found?.notes),
    found?.mirror && copyNotice(found.mirror),
    found?.tier?.problem && notice('warn', prose(found.tier.problem)),
    answer.problem?.code === 'not-found' ? missing(topic) : loaded(answer, show),
  ];
}

function copyNotice(mirror: string): View {
  return notice('info', [
    html`<p>This topic is a <b>read-only copy</b> of the mirror ${anchor(link('/'), mirror)}.</p>`,
    prose(
      `Its records, its partitions and most of its configuration follow the source. To make it writable, run: odradek mirror promote ${mirror}`,
    ),
  ]);
}

function missing(topic: string): View {
  const all = html`<a class="button" href=${link('/topics')}>Show all topics</a>`;
  const text = empty('There is no such topic', 'It may have been deleted, or the name has a typo.', all);
  return html`<div class="card">${text}</div>
    ${h(WhyCard, { question: { question: 'topic', topic } })}`;
}

function factsOf(topic: Topic): View[] {
  const { tier } = topic;
  return [
    healthBadge(topic.health),
    fact('Records', withWaiting(topic.records, topic)),
    fact(tier === null ? 'Size' : 'On disk', sizeText(topic)),
    tier !== null && tier.remoteBytes !== null && fact('In the tier', size(tier.remoteBytes)),
    tier !== null && fact('Records only in the tier', count(tier.remoteOnlyRecords)),
    Boolean(tier?.copyLagBytes) && fact('Not yet copied', size(tier!.copyLagBytes)),
    fact('Partitions', count(topic.partitions)),
    fact('Replicas', topic.replicationFactor),
    fact('Retention', keeping(topic)),
  ];
}

function TopicGroups({ topic }: { topic: string }): View {
  return usePagedTable(
    'GET /api/topic-groups',
    { topic },
    {
      noun: 'group',
      columns: rows =>
        groupColumns(rows)
          .filter(({ title }) => title !== 'Topics')
          .map(({ sort, ...column }) => (sort === 'id' || sort === 'lag' ? { ...column, sort } : column)),
      none: empty(
        'No group reads this topic',
        'A group appears here when it is assigned a partition of the topic, or has committed an offset in it.',
      ),
    },
  );
}

function TopicDeletion({ topic }: { topic: string }): View {
  const { open } = useFrame();
  return html`<div class="card card-body downloads">
    ${button('Empty', () => open(emptyTopicDialog(topic)))}
    ${muted('Deletes the records. The topic, its configuration and the offsets of its groups stay.')}
    ${button('Delete', () => open(deleteTopicDialog(topic)), { icon: 'trash' })}
    ${muted('Deletes the topic with its records, its configuration and the offsets of its groups.')}
  </div>`;
}

function TopicConfig({ topic }: { topic: string }): View {
  const { readOnly, open } = useFrame();
  const tools = (entry: ConfigEntry): View => [
    whyButton({ question: 'config', key: entry.name, topic }),
    !readOnly &&
      !entry.readOnly &&
      iconButton('edit', `Change ${entry.name}`, () => open(changeConfigDialog(topic, entry))),
  ];
  const answer = useAnswer('GET /api/topic-config', { topic });
  const { data } = answer;
  return configTable(
    answer,
    tools,
    !readOnly && data && button('Schema validation', () => open(validationDialog(topic, data.entries))),
  );
}
