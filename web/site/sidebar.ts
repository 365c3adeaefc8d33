/**
 * The pages of the manual in reading order, for the site's sidebar and for `llms.txt`. The manual
 * has three floors, and the reference stands beside them.
 */

type Page = readonly [label: string, path: string]

export interface Floor {
  readonly title: string
  /** The page that links to all pages of this floor. */
  readonly index: string
  readonly sections: Readonly<Record<string, readonly Page[]>>
}

export const building: Floor = {
  title: 'Building an app',
  index: 'docs/building.md',
  sections: {
    Start: [
      ['Tutorial', 'docs/tutorial.md'],
      ['Concepts', 'docs/concepts.md'],
      ['From Firestore, Supabase or Convex', 'docs/coming-from.md'],
      ['Installing', 'docs/guides/installing.md']
    ],
    Data: [
      ['The model and its rules', 'docs/guides/model.md'],
      ['Collections and schemas', 'docs/guides/collections.md'],
      ['Queries', 'docs/guides/queries.md'],
      ['Photos and other files', 'docs/guides/attachments.md'],
      ['Batches', 'docs/guides/batches.md'],
      ['Order', 'docs/guides/order.md'],
      ['Shared text', 'docs/guides/shared-text.md'],
      ['Encryption', 'docs/guides/encryption.md']
    ],
    'The page': [
      ['React', 'docs/guides/react.md'],
      ['Next.js', 'docs/guides/next-js.md'],
      ['Svelte and Vue', 'docs/guides/svelte-and-vue.md'],
      ['Working offline', 'docs/guides/offline.md'],
      ['Presence', 'docs/guides/presence.md'],
      ['Rendering on a server', 'docs/guides/server-rendering.md']
    ],
    Users: [
      ['Teams, roles and authors', 'docs/guides/teams.md'],
      ['Storage quotas for teams and users', 'docs/guides/space.md'],
      ['Logins and sessions', 'docs/guides/sessions.md'],
      ['A login with passwords', 'docs/guides/passwords.md'],
      ['Accounts in the store', 'docs/guides/accounts.md'],
      ['Signing out', 'docs/guides/signing-out.md']
    ],
    'The server': [
      ['The server of an app', 'docs/guides/server.md'],
      ['Actions', 'docs/guides/actions.md'],
      ['Hooks and background jobs', 'docs/guides/jobs.md'],
      ['History', 'docs/guides/history.md'],
      ['Unique names', 'docs/guides/agree.md'],
      ['Derived lists', 'docs/guides/derived-lists.md']
    ],
    'Tests and examples': [
      ['An app for one firm', 'docs/guides/firm.md'],
      ['Testing an app', 'docs/guides/testing.md']
    ]
  }
}

const running: Floor = {
  title: 'Running it',
  index: 'docs/running.md',
  sections: {
    'One machine': [
      ['Going to production', 'docs/going-to-production.md'],
      ['The folder of an app', 'docs/operating/data-folder.md'],
      ['Browsing data', 'docs/guides/browsing.md'],
      ['Mending, undoing and moving data', 'docs/operating/mending-data.md'],
      ['Erasing a user', 'docs/operating/erasing-a-user.md'],
      ['Continuous backup', 'docs/operating/continuous-backup.md'],
      ['Backups and recovery', 'docs/operating/recovery.md'],
      ['Storing files', 'docs/operating/storing-files.md'],
      ['The app server in production', 'docs/operating/app-server.md'],
      ['Monitoring', 'docs/operating/monitoring.md']
    ],
    'More machines': [
      ['Growing to three machines', 'docs/growing.md'],
      ['Running servers', 'docs/operating/servers.md'],
      ['Networking', 'docs/operating/networking.md'],
      ['Running a relay', 'docs/operating/relay.md'],
      ['Membership', 'docs/operating/membership.md']
    ],
    'New versions': [
      ['Upgrading', 'docs/upgrading.md'],
      ['Older releases', 'docs/operating/older-releases.md'],
      ['Changes', 'CHANGELOG.md']
    ]
  }
}

const below: Floor = {
  title: 'The parts below',
  index: 'docs/parts-below.md',
  sections: {
    'Peers, keys and tickets': [
      ['A peer by itself', 'docs/guides/peers.md'],
      ['Browsers alone', 'docs/guides/browsers-alone.md'],
      ['At the edge', 'docs/guides/edge.md'],
      ['Keys and lists', 'docs/guides/keys-and-lists.md'],
      ['Collections without a model', 'docs/guides/without-a-model.md'],
      ['Yjs documents', 'docs/guides/yjs.md'],
      ['Users and tickets', 'docs/guides/users-and-tickets.md'],
      ['Grants and quotas', 'docs/guides/grants.md'],
      ['A back end from its parts', 'docs/guides/own-back-end.md'],
      ['The team board', 'docs/guides/team-board.md'],
      ['Tabs and workers', 'docs/guides/tabs.md'],
      ['Following changes', 'docs/guides/changes.md'],
      ['HTTP', 'docs/guides/http.md'],
      ['LevelDB', 'docs/guides/leveldb.md'],
      ['The demo', 'docs/guides/demo.md'],
      ['Simulation', 'docs/guides/simulation.md'],
      ['Servers beside an app', 'docs/operating/servers-beside-an-app.md'],
      ['An app of 0.4.0', 'docs/operating/four-machines.md']
    ],
    Design: [
      ['Guarantees', 'docs/design/guarantees.md'],
      ['Consistency', 'docs/design/consistency.md'],
      ['Threat model', 'docs/design/threat-model.md'],
      ['Performance', 'docs/performance.md'],
      ['The ring', 'docs/design/ring.md'],
      ['The Dynamo paper', 'docs/design/dynamo-paper.md'],
      ['Architecture', 'docs/design/architecture.md'],
      ['Stored formats', 'docs/design/stored-formats.md'],
      ['Dependencies', 'docs/design/dependencies.md'],
      ['Contributing', 'docs/contributing.md']
    ]
  }
}

const reference: Floor = {
  title: 'Reference',
  index: 'docs/reference.md',
  sections: {
    Tables: [
      ['Options', 'docs/reference/options.md'],
      ['Data types', 'docs/reference/data-types.md'],
      ['Events', 'docs/reference/events.md'],
      ['Errors', 'docs/reference/errors.md'],
      ['Limits', 'docs/reference/limits.md'],
      ['Bounds of teams and rules', 'docs/reference/teams.md'],
      ['Sessions and devices', 'docs/reference/sessions.md'],
      ['Tables of TanStack DB', 'docs/reference/tanstack.md'],
      ['Platforms', 'docs/reference/platforms.md'],
      ['Command line', 'docs/reference/command-line.md'],
      ['HTTP routes', 'docs/reference/http.md'],
      ['File formats', 'docs/reference/files.md']
    ],
    Calls: [
      ['Entry points', 'docs/reference/calls.md'],
      ['dynamesh', 'docs/reference/calls/dynamesh.md'],
      ['dynamesh/server', 'docs/reference/calls/server.md'],
      ['dynamesh/react', 'docs/reference/calls/react.md'],
      ['dynamesh/session', 'docs/reference/calls/session.md'],
      ['dynamesh/teams', 'docs/reference/calls/teams.md'],
      ['dynamesh/rendered', 'docs/reference/calls/rendered.md'],
      ['dynamesh/actions', 'docs/reference/calls/actions.md'],
      ['dynamesh/files', 'docs/reference/calls/files.md'],
      ['dynamesh/yjs', 'docs/reference/calls/yjs.md'],
      ['dynamesh/order', 'docs/reference/calls/order.md'],
      ['dynamesh/better-auth', 'docs/reference/calls/better-auth.md'],
      ['dynamesh/tanstack', 'docs/reference/calls/tanstack.md'],
      ['dynamesh/agree', 'docs/reference/calls/agree.md'],
      ['dynamesh/derive', 'docs/reference/calls/derive.md'],
      ['dynamesh/http', 'docs/reference/calls/http.md'],
      ['dynamesh/relay', 'docs/reference/calls/relay.md'],
      ['dynamesh/testing', 'docs/reference/calls/testing.md']
    ]
  }
}

export const floors: readonly Floor[] = [building, running, below, reference]

/** The pages of a floor, with its index first. */
export const pagesOf = ({ title, index, sections }: Floor): readonly Page[] => [
  [title, index],
  ...Object.values(sections).flat()
]
