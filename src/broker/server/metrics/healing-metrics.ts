import type { HealingJournal } from '../../../common/base/cause-journal.ts';
import { HEALING_ACTS, HEALING_STATES } from '../../../common/base/healing.ts';
import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';

/** The healing of a node. Every sample exists from the start, so that `increase` sees the first act. */
export function healingMetrics(journal: HealingJournal): MetricSource {
  return function* write(page) {
    page.open('odradek_healing_acts_total', 'counter', 'Acts by which this node has healed a fault.');
    for (const [act, { faults }] of journal.counts) page.add(faults, metricLabels({ act }));
    page.open('odradek_healing_routine_acts_total', 'counter', 'Healing acts after routine events.');
    for (const [act, { routine }] of journal.counts) page.add(routine, metricLabels({ act }));
    yield;
    const open = journal.open();
    page.open(
      'odradek_healing_open',
      'gauge',
      'Healing that is not done: working, or blocked until an operator acts.',
    );
    for (const act of HEALING_ACTS) {
      for (const state of HEALING_STATES) {
        const count = open.filter(each => each.act === act && each.state === state).length;
        page.add(count, metricLabels({ act, state }));
      }
    }
  };
}
