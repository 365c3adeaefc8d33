/** Loads the code that a program runs on. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type * as store from '../../../src/entry/public.ts'
import type * as simulation from '../../../src/entry/simulation.ts'
import type * as yjs from '../../../src/entry/yjs.ts'
import type * as docSync from '../../../src/integrations/yjs/doc-sync.ts'
import type * as environment from '../../../src/integrations/yjs/environment.ts'
import type * as relay from '../../stories/relay/simulated-relay.ts'
import type * as peopleWorld from '../../stories/people/people-world.ts'
import type * as mailboxes from '../../../src/store/mailbox/member/mailboxes.ts'
import type * as peer from '../../../src/store/peer/peer.ts'
import type * as start from '../../../src/store/peer/service/start.ts'
import type * as membership from '../../../src/groups/people/records/membership.ts'
import { projectFolder } from '../../setup/project.ts'
import { sourcesOfRelease } from '../../setup/release-sources.ts'

export type Build = typeof store &
  typeof simulation &
  typeof yjs &
  typeof docSync &
  typeof environment &
  Pick<typeof mailboxes, 'Mailboxes'> &
  Pick<typeof relay, 'SimulatedRelay'> &
  Pick<typeof peer, 'PublicPeer'> &
  Pick<typeof start, 'startPeer'> &
  Pick<typeof peopleWorld, 'PeopleWorld'> &
  Pick<typeof membership, 'membershipOf'>

/** The entries come last, so that a public name wins over an internal one. */
const files = [
  'simulation/cluster/simulated-relay.ts',
  // A device starts its own peer, so that it can give the peer a logger and the events of a page.
  'store/mailbox/member/mailboxes.ts',
  'store/peer/peer.ts',
  'store/peer/service/start.ts',
  'entry/public.ts',
  'entry/simulation.ts',
  'entry/yjs.ts',
  // `syncDoc` has real timers, so a program calls the class behind it, with virtual ones.
  'integrations/yjs/doc-sync.ts',
  'integrations/yjs/environment.ts'
]

/** People came with 0.9.0, so an earlier build lacks these files. */
const filesOfPeople = ['simulation/people/people-world.ts', 'groups/people/records/membership.ts']

/** Where the working tree has the files that a release had in its simulator. */
const inStories: Readonly<Record<string, string>> = {
  'simulation/cluster/simulated-relay.ts': '../test/stories/relay/simulated-relay.ts',
  'simulation/people/people-world.ts': '../test/stories/people/people-world.ts'
}

/** Without a commit, this is the working tree. */
export async function buildOf(commit?: string): Promise<Build> {
  const sources = commit === undefined ? join(projectFolder, 'src') : sourcesOfRelease(commit)
  const build = {}
  const hasPeople = existsSync(join(sources, 'groups/people'))
  for (const file of [...(hasPeople ? filesOfPeople : []), ...files])
    Object.assign(
      build,
      await import(join(sources, (commit === undefined && inStories[file]) || file))
    )
  return build as Build
}
