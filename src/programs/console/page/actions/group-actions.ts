/* The dialogs that change a group. */
import { h } from 'preact';
import { useState } from 'preact/hooks';
import type { Group, RecordPlace } from '../../api.ts';
import { badInput } from '../state/requests.ts';
import { timeLabel, typedTime } from '../state/time-zone.ts';
import { type Choices, DIGITS, field, numberList, PARTITIONS, TIME, type Values } from '../ui/fields.ts';

import { html, type View } from '../ui/html.ts';
import { changeDialog } from './change-dialog.ts';

const TARGETS: Choices = [
  ['beginning', 'The beginning'],
  ['end', 'The end'],
  ['time', 'A time'],
  ['offset', 'An offset'],
  ['-', 'Back by a number of offsets'],
  ['+', 'Forward by a number of offsets'],
];

export function resetOffsetsDialog({ id: group, lagByTopic }: Group): View {
  return changeDialog({
    title: `Reset the offsets of ${group}`,
    verb: 'Reset the offsets',
    form: h(ResetForm, { topics: lagByTopic.map(({ topic }) => topic) }),
    change(values) {
      const { topic, partitions } = values;
      const change = { action: 'reset-offsets', group, to: targetOf(values) } as const;
      if (topic === undefined && partitions !== undefined)
        throw badInput('Choose the topic of these partitions.');
      if (topic === undefined) return change;
      return { ...change, topics: [{ topic, ...(partitions && { partitions: numberList(partitions) }) }] };
    },
  });
}

/** The value of `to` in the API. */
function targetOf({ target = '', time = '', offset = '', shift = '' }: Values): string {
  if (target === 'time') return typedTime(time).toISOString();
  return target === 'offset' ? offset : target + shift;
}

function ResetForm({ topics }: { topics: string[] }): View {
  const [target, setTarget] = useState('beginning');
  const onChange = (event: Event): void => setTarget((event.target as HTMLSelectElement).value);
  const digits = { ...DIGITS, maxlength: 15, required: true };
  return html`<div class="fields">
      ${field({ name: 'target', label: 'Move to', choices: TARGETS, input: { onChange } })}
      ${target === 'time' && field({ name: 'time', label: timeLabel(), apiName: 'to', input: { ...TIME, required: true } })}
      ${target === 'offset' && field({ name: 'offset', label: 'Offset', apiName: 'to', input: digits })}
      ${['-', '+'].includes(target) && field({ name: 'shift', label: 'Number of offsets', apiName: 'to', input: digits })}
    </div>
    <div class="fields">
      ${field({
        name: 'topic',
        label: 'Topic',
        choices: [['', 'All topics of the group'], ...topics.map(name => [name, name] as const)],
      })}
      ${field({ name: 'partitions', label: 'Partitions', input: PARTITIONS })}
    </div>`;
}

export function skipRecordDialog(group: string, { topic, partition, offset }: RecordPlace): View {
  return changeDialog({
    title: `Skip record ${offset} of ${topic}-${partition}`,
    verb: 'Skip the record',
    change: () => ({ action: 'skip-record', group, topic, partition, offset }),
  });
}

export function deleteGroupDialog(group: string): View {
  return changeDialog({
    title: `Delete ${group}`,
    verb: 'Delete the group',
    change: () => ({ action: 'delete-group', group }),
    next: '/groups',
  });
}
