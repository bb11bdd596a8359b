/* The usual ranges of time. Choosing one fixes its bounds, so that a link shows the same records on another day. */
import type { SearchRequest } from '../../api.ts';
import { changeQuery } from '../state/place.ts';
import { midnight } from '../state/time-zone.ts';
import { type Choices, picker } from '../ui/fields.ts';
import { localTime } from '../ui/format.ts';
import type { View } from '../ui/html.ts';

export type Bounds = Pick<SearchRequest, 'fromTime' | 'toTime'>;

/** Whole seconds, as the fields of the search have them. */
const minutesAgo = (minutes: number): number => 1000 * Math.floor(Date.now() / 1000) - minutes * 60_000;

export const PERIODS: Readonly<Record<string, () => Bounds>> = {
  'Any time': () => ({}),
  'Last 15 minutes': () => ({ fromTime: minutesAgo(15) }),
  'Last hour': () => ({ fromTime: minutesAgo(60) }),
  Today: () => ({ fromTime: midnight(0) }),
  Yesterday: () => ({ fromTime: midnight(1), toTime: midnight(0) }),
  'Last 7 days': () => ({ fromTime: minutesAgo(7 * 24 * 60) }),
};

/** A list of a toolbar that sets the times in the URL, and names the present ones. */
export function periodPicker(bounds: Bounds): View {
  const present = nameOf(bounds);
  const choices: Choices = [...new Set([...Object.keys(PERIODS), present])].map(name => [name, name]);
  return picker('Time', present, choices, name => {
    const { fromTime, toTime } = PERIODS[name]?.() ?? bounds;
    changeQuery({ fromTime, toTime, open: undefined });
  });
}

function nameOf({ fromTime, toTime }: Bounds): string {
  const fixed = ['Any time', 'Today', 'Yesterday'].find(name => {
    const bounds = PERIODS[name]!();
    return bounds.fromTime === fromTime && bounds.toTime === toTime;
  });
  const [from, to] = [fromTime, toTime].map(ms => (ms === undefined ? ms : localTime(ms).slice(0, 16)));
  return (
    fixed ?? (to === undefined ? `Since ${from}` : from === undefined ? `Before ${to}` : `${from} to ${to}`)
  );
}
