import { h } from 'preact';
import { AccessView } from '../cluster/access-view.ts';
import { BrokerView } from '../cluster/broker-view.ts';
import { ClusterView } from '../cluster/cluster-view.ts';
import { TransactionsView } from '../cluster/transactions-view.ts';
import { GroupView } from '../groups/group-view.ts';
import { GroupsView } from '../groups/groups-view.ts';
import { RecordView } from '../records/record-view.ts';
import { SearchView } from '../records/search-view.ts';
import { SubjectView } from '../schemas/subject-view.ts';
import { SubjectsView } from '../schemas/subjects-view.ts';
import { currentPath, link, parameter } from '../state/place.ts';
import { TopicView } from '../topics/topic-view.ts';
import { TopicsView } from '../topics/topics-view.ts';
import { heading } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import type { IconName } from '../ui/icon.ts';
import { empty } from '../ui/states.ts';

/** An entry of the navigation. */
interface Section {
  readonly label: string;
  readonly icon: IconName;
  /** The key that leads here after `g`. */
  readonly key: string;
  /** The path of the section itself, and then those of its other views. */
  readonly paths: readonly [string, ...string[]];
}

export const SECTIONS: readonly Section[] = [
  { label: 'Cluster', icon: 'cluster', key: 'c', paths: ['/', '/broker'] },
  { label: 'Topics', icon: 'topic', key: 't', paths: ['/topics', '/topic', '/record'] },
  { label: 'Groups', icon: 'group', key: 'g', paths: ['/groups', '/group'] },
  { label: 'Search', icon: 'search', key: 's', paths: ['/search'] },
  { label: 'Schemas', icon: 'schema', key: 'm', paths: ['/schemas', '/subject'] },
  { label: 'Transactions', icon: 'transaction', key: 'x', paths: ['/transactions'] },
  { label: 'Access', icon: 'access', key: 'a', paths: ['/access'] },
];

/** The view for the present URL. Its `key` names its subject, so that no state passes from one subject to the next. */
export function currentView(): View {
  const [name, id] = [parameter('name') ?? '', parameter('id') ?? ''];
  switch (currentPath()) {
    case '/':
      return h(ClusterView, {});
    case '/broker':
      return h(BrokerView, { key: id, broker: Number(id) });
    case '/topics':
      return h(TopicsView, {});
    case '/topic':
      return h(TopicView, { key: name, topic: name });
    case '/record':
      return h(RecordView, { key: location.search });
    case '/groups':
      return h(GroupsView, {});
    case '/group':
      return h(GroupView, { key: id, group: id });
    case '/search':
      return h(SearchView, {});
    case '/schemas':
      return h(SubjectsView, {});
    case '/subject':
      return h(SubjectView, { key: name, subject: name });
    case '/transactions':
      return h(TransactionsView, {});
    case '/access':
      return h(AccessView, {});
    default:
      return html`${heading({ title: 'No such page' })}
        <div class="card">
          ${empty(
            'The console has nothing at this address',
            'The link may be cut off.',
            html`<a class="button" href=${link('/')}>Show the cluster</a>`,
          )}
        </div>`;
  }
}
