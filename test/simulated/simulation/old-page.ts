/** Loads release 0.9.0 from the project's history, for the simulated devices that run it. */
import { join } from 'node:path'
import type * as outbox from '../../../src/app/policy/outbox-policy.ts'
import type * as replica from '../../../src/app/policy/replica-policy.ts'
import type { Release } from '../../stories/people/person-device.ts'
import type * as mailboxes from '../../../src/store/mailbox/member/mailboxes.ts'
import type * as peer from '../../../src/store/peer/peer.ts'
import type * as memberCode from '../../../src/store/peer/service/member-code.ts'
import type * as start from '../../../src/store/peer/service/start.ts'
import type * as device from '../../../src/groups/people/standalone-device.ts'
import { sourcesOfRelease } from '../../setup/release-sources.ts'

const commit = '717d55c'

/** Only the clock, the disk and the lines to the relays are those of the current simulator. */
export async function loadOldRelease(): Promise<Release> {
  const load = async <Module>(file: string): Promise<Module> =>
    (await import(join(sourcesOfRelease(commit), file))) as Module
  const { outboxPolicy } = await load<typeof outbox>('app/policy/outbox-policy.ts')
  const { replicaPolicy } = await load<typeof replica>('app/policy/replica-policy.ts')
  const { Mailboxes } = await load<typeof mailboxes>('store/mailbox/member/mailboxes.ts')
  const { PublicPeer } = await load<typeof peer>('store/peer/peer.ts')
  const { memberCodeWith } = await load<typeof memberCode>('store/peer/service/member-code.ts')
  const { startPeer } = await load<typeof start>('store/peer/service/start.ts')
  const { StandaloneDevice } = await load<typeof device>('groups/people/standalone-device.ts')
  return {
    StandaloneDevice,
    startPeer: async (run, options) => {
      // The simulator's hooks into a peer are objects of the current release.
      const { inspection: _hooks, ...platform } = run.platform()
      const loadMemberCode: typeof platform.loadMemberCode = async () => ({
        ...memberCodeWith(replicaPolicy),
        startMailboxes: (started, handover) =>
          new Mailboxes(started, { connect: (relay, id) => run.mailbox(relay, id) }, handover)
      })
      return new PublicPeer(await startPeer({ ...platform, outboxPolicy, loadMemberCode }, options))
    }
  }
}
