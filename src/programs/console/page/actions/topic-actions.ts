/* The dialogs that create, change, empty and delete a topic. */
import type { ConfigEntry, NewTopic, Topic } from '../../api.ts';
import { useState } from 'preact/hooks';
import { ChangeSender } from '../state/change-sender.ts';
import { topicLink } from '../state/place.ts';
import { dialog, useOwnDialog } from '../ui/dialog.ts';
import { assignments, type Choices, checkbox, field, type Values } from '../ui/fields.ts';
import { counted } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { muted } from '../ui/parts.ts';
import { changeDialog } from './change-dialog.ts';

export function CreateTopicDialog(): View {
  const { finish } = useOwnDialog();
  const [sender] = useState(() => new ChangeSender());
  const run = async ({ topic = '', partitions, replicas, configs }: Values): Promise<void> => {
    const request: NewTopic = { topic, configs: assignments(configs, 'Configuration') };
    if (partitions !== undefined) request.partitions = Number(partitions);
    if (replicas !== undefined) request.replicationFactor = Number(replicas);
    const { message } = await sender.send('POST /api/create-topic', request);
    finish(message, topicLink(topic));
  };
  const number = { type: 'number', min: 1, placeholder: "The cluster's default" };
  const body = html`
    ${field({
      name: 'topic',
      label: 'Name',
      hint: 'Letters, digits, dots, hyphens and underscores.',
      input: { required: true },
    })}
    <div class="fields">
      ${field({ name: 'partitions', label: 'Partitions', input: number })}
      ${field({ name: 'replicas', label: 'Replicas', apiName: 'replicationFactor', input: number })}
    </div>
    ${field({
      name: 'configs',
      label: 'Configuration',
      rows: 3,
      hint: 'Optional. One key=value in each line.',
      input: { placeholder: 'retention.ms=86400000\ncleanup.policy=compact' },
    })}`;
  return dialog({ title: 'Create a topic', body, submit: { label: 'Create', run } });
}

export function addPartitionsDialog({ name: topic, partitions }: Topic): View {
  return changeDialog({
    title: `Add partitions to ${topic}`,
    verb: 'Add partitions',
    form: field({
      name: 'partitions',
      label: 'Partitions in all',
      initial: partitions + 1,
      hint: `The topic has ${counted(partitions, 'partition')}. Partitions cannot be removed again.`,
      input: { type: 'number', min: partitions + 1, required: true },
    }),
    change: values => ({ action: 'alter-topic', topic, partitions: Number(values.partitions) }),
  });
}

export function changeConfigDialog(topic: string, { name, value, source, documentation }: ConfigEntry): View {
  return changeDialog({
    title: `Change the configuration of ${topic}`,
    verb: 'Apply',
    form: [
      field({ name: 'value', label: name, initial: value ?? '', hint: documentation }),
      name.endsWith('.ms') && muted('Type a number of ms, or a time such as 90s, 15min, 12h or 30d.'),
      source === 'own' && checkbox('reset', 'Remove the value, and use the default'),
    ],
    change: values => ({
      action: 'alter-topic',
      topic,
      configs: [{ name, value: values.reset === undefined ? (values.value ?? '') : null }],
    }),
  });
}

const CONTEXT_KEY = 'confluent.schema.validation.context.name';
const CHECKS: Choices = [
  ['off', 'No validation'],
  ['id', 'The schema id must be registered'],
  ['bytes', 'The data must also fit the schema'],
];
const STRATEGIES: Choices = ['TopicName', 'RecordName', 'TopicRecordName'].map(name => [
  `io.confluent.kafka.serializers.subject.${name}Strategy`,
  `${name}Strategy`,
]);

/** Brokers describe these keys only where they are set, so the table of keys cannot offer them. */
export function validationDialog(topic: string, entries: readonly ConfigEntry[]): View {
  const present = (key: string): string | undefined =>
    entries.find(({ name }) => name === key)?.value?.trim();
  const parts = ['value', 'key'].map(part => ({
    part,
    id: `confluent.${part}.schema.validation`,
    bytes: `${part}.schema.bytes.validation`,
    strategy: `confluent.${part}.subject.name.strategy`,
  }));
  const fields = parts.map(({ part, strategy, ...keys }) => {
    const initial = (['bytes', 'id'] as const).find(check => present(keys[check])?.toLowerCase() === 'true');
    return html`<div class="fields">
      ${field({ name: part, label: `Validation of ${part}s`, choices: CHECKS, initial })}
      ${field({ name: strategy, label: `Subject of ${part}s`, choices: STRATEGIES, initial: present(strategy) })}
    </div>`;
  });
  const hint = 'Optional, such as .prod. Set it if several contexts of the registry have the subject.';
  return changeDialog({
    title: `Schema validation of ${topic}`,
    verb: 'Apply',
    form: [fields, field({ name: 'context', label: 'Context', initial: present(CONTEXT_KEY), hint })],
    change(values) {
      const wanted = parts.flatMap(({ part, id, bytes, strategy }) => [
        { name: id, value: values[part] === 'id' ? 'true' : null },
        { name: bytes, value: values[part] === 'bytes' ? 'true' : null },
        { name: strategy, value: values[strategy] === STRATEGIES[0]![0] ? null : values[strategy]! },
      ]);
      wanted.push({ name: CONTEXT_KEY, value: values.context ?? null });
      return {
        action: 'alter-topic',
        topic,
        configs: wanted.filter(({ name, value }) => value !== (present(name) ?? null)),
      };
    },
  });
}

export function emptyTopicDialog(topic: string): View {
  return changeDialog({
    title: `Empty ${topic}`,
    verb: 'Delete the records',
    change: () => ({ action: 'empty-topic', topic }),
    confirmation: topic,
  });
}

export function deleteTopicDialog(topic: string): View {
  return changeDialog({
    title: `Delete ${topic}`,
    verb: 'Delete the topic',
    change: () => ({ action: 'delete-topic', topic }),
    confirmation: topic,
    next: '/topics',
  });
}
