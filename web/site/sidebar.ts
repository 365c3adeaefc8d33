/** The pages of the manual in reading order, for the site's sidebar and for `llms.txt`. */

type Page = readonly [label: string, path: string]

export const sidebar: Readonly<Record<string, readonly Page[]>> = {
  Start: [
    ['Overview', 'README.md'],
    ['Concepts', 'docs/concepts.md'],
    ['Tutorial', 'docs/tutorial.md'],
    ['Going to production', 'docs/going-to-production.md'],
    ['Growing to three servers', 'docs/growing.md'],
    ['Installing', 'docs/guides/installing.md'],
    ['The team board', 'docs/guides/team-board.md']
  ],
  Data: [
    ['Collections and schemas', 'docs/guides/collections.md'],
    ['Batches', 'docs/guides/batches.md'],
    ['Order', 'docs/guides/order.md'],
    ['Shared text', 'docs/guides/shared-text.md'],
    ['Photos and other files', 'docs/guides/attachments.md'],
    ['Keys and lists', 'docs/guides/keys-and-lists.md'],
    ['Encryption', 'docs/guides/encryption.md']
  ],
  Pages: [
    ['React', 'docs/guides/react.md'],
    ['Next.js', 'docs/guides/next-js.md'],
    ['Svelte and Vue', 'docs/guides/svelte-and-vue.md'],
    ['Rendering on a server', 'docs/guides/server-rendering.md'],
    ['Queries', 'docs/guides/queries.md'],
    ['Presence', 'docs/guides/presence.md'],
    ['Is my edit saved?', 'docs/guides/saving.md'],
    ['Working offline', 'docs/guides/offline.md'],
    ['Tabs and workers', 'docs/guides/tabs.md']
  ],
  Users: [
    ['The server of an app', 'docs/guides/server.md'],
    ['Teams, roles and authors', 'docs/guides/teams.md'],
    ['Logins and sessions', 'docs/guides/sessions.md'],
    ['A login with passwords', 'docs/guides/passwords.md'],
    ['Users and tickets', 'docs/guides/users-and-tickets.md'],
    ['Sharing and quotas', 'docs/guides/sharing.md'],
    ['Signing out', 'docs/guides/backups-and-sign-out.md']
  ],
  'Back ends': [
    ['Actions', 'docs/guides/actions.md'],
    ['Unique names', 'docs/guides/agree.md'],
    ['Derived lists', 'docs/guides/derived-lists.md'],
    ['Following changes', 'docs/guides/changes.md'],
    ['HTTP', 'docs/guides/http.md'],
    ['LevelDB', 'docs/guides/leveldb.md']
  ],
  Testing: [
    ['Testing an app', 'docs/guides/testing.md'],
    ['Simulation', 'docs/guides/simulation.md'],
    ['Browsing data', 'docs/guides/browsing.md']
  ],
  Operating: [
    ['Running servers', 'docs/operating/servers.md'],
    ['Networking', 'docs/operating/networking.md'],
    ['Membership', 'docs/operating/membership.md'],
    ['Mending, undoing and moving data', 'docs/operating/mending-data.md'],
    ['Erasing a user', 'docs/operating/erasing-a-user.md'],
    ['Backups and recovery', 'docs/operating/recovery.md'],
    ['Monitoring', 'docs/operating/monitoring.md'],
    ['An app of 0.4.0', 'docs/operating/four-machines.md'],
    ['Upgrading', 'docs/upgrading.md'],
    ['Changes', 'CHANGELOG.md']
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
    ['dynamesh/tanstack', 'docs/reference/calls/tanstack.md'],
    ['dynamesh/agree', 'docs/reference/calls/agree.md'],
    ['dynamesh/derive', 'docs/reference/calls/derive.md'],
    ['dynamesh/http', 'docs/reference/calls/http.md'],
    ['dynamesh/testing', 'docs/reference/calls/testing.md']
  ],
  Reference: [
    ['Options', 'docs/reference/options.md'],
    ['Data types', 'docs/reference/data-types.md'],
    ['Events', 'docs/reference/events.md'],
    ['Errors', 'docs/reference/errors.md'],
    ['Limits', 'docs/reference/limits.md'],
    ['Command line', 'docs/reference/command-line.md'],
    ['HTTP routes', 'docs/reference/http.md'],
    ['File formats', 'docs/reference/files.md']
  ],
  Understanding: [
    ['Guarantees', 'docs/design/guarantees.md'],
    ['Threat model', 'docs/design/threat-model.md'],
    ['Performance', 'docs/performance.md'],
    ['The ring', 'docs/design/ring.md'],
    ['The Dynamo paper', 'docs/design/dynamo-paper.md'],
    ['Architecture', 'docs/design/architecture.md'],
    ['Stored formats', 'docs/design/stored-formats.md'],
    ['Contributing', 'docs/contributing.md']
  ]
}
