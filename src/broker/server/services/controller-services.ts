import type { CauseJournal } from '../../../common/base/cause-journal.ts';
import type { QuorumController } from '../../controller/quorum-controller.ts';
import type { NodeServices } from './node-services.ts';
import type { RivalClaims } from '../../membership/rival-claims.ts';
import type { QuorumMembers } from '../../quorum/quorum-members.ts';
import type { QuorumMembership } from '../../quorum/quorum-membership.ts';
import type { QuorumRequests } from '../../quorum/quorum-requests.ts';

/** The parts of a running controller that request handlers use. */
export interface ControllerServices extends NodeServices {
  /** Its operations reject with NOT_CONTROLLER unless this node is the active controller. */
  readonly controller: QuorumController;
  /** This node's recent decisions and their causes. */
  readonly causes: CauseJournal;
  /** Handles the requests of other members of the quorum. */
  readonly raft: QuorumRequests;
  /** Handles requests for the membership of the quorum. */
  readonly membership: QuorumMembership;
  readonly members: QuorumMembers;
  /** The processes that ask for a node id that is in use. */
  readonly rivals: RivalClaims;
}
