/** The pages of the manual in reading order, for the site's sidebar and for `llms.txt`. */

type Page = readonly [label: string, path: string]

export interface Section {
  readonly title: string
  /** The pages by subheading. Those under `''` stand directly below the title. */
  readonly groups: Readonly<Record<string, readonly Page[]>>
}

const gettingStarted: Section = {
  title: 'Getting started',
  groups: {
    '': [
      ['Start', 'docs/start.md'],
      ['Concepts', 'docs/concepts.md']
    ]
  }
}

const store: Section = {
  title: 'The store and its groups',
  groups: {
    '': [
      ['Groups', 'docs/guides/groups.md'],
      ['People', 'docs/guides/people.md'],
      ['Photos and notifications', 'docs/guides/photos.md'],
      ['Search, history and a bin', 'docs/guides/search.md'],
      ['Data', 'docs/guides/data.md'],
      ['In a page', 'docs/guides/page.md'],
      ['Peers', 'docs/guides/peers.md'],
      ['Tickets and HTTP', 'docs/guides/tickets.md']
    ]
  }
}

const building: Section = {
  title: 'An app behind a login',
  groups: {
    '': [
      ['Tutorial', 'docs/tutorial.md'],
      ['Permissions', 'docs/guides/permissions.md'],
      ['Logins', 'docs/guides/logins.md'],
      ['Server code', 'docs/guides/server.md'],
      ['Actions', 'docs/guides/actions.md']
    ]
  }
}

const operating: Section = {
  title: 'Operating',
  groups: {
    '': [
      ['Running a relay', 'docs/operating/relay.md'],
      ['Running servers', 'docs/operating/servers.md'],
      ['Going to production', 'docs/operating/production.md'],
      ['Monitoring', 'docs/operating/monitoring.md'],
      ['Backup and recovery', 'docs/operating/backup.md'],
      ['Fixing data', 'docs/operating/fixing-data.md'],
      ['Upgrading', 'docs/upgrading.md'],
      ['Changes', 'CHANGELOG.md']
    ]
  }
}

const design: Section = {
  title: 'Design',
  groups: {
    '': [
      ['How dynamesh works', 'docs/design/dynamo.md'],
      ['Guarantees', 'docs/design/guarantees.md'],
      ['Threat model', 'docs/design/threat-model.md'],
      ['Performance', 'docs/performance.md'],
      ['Contributing', 'docs/contributing.md']
    ]
  }
}

const recipes: Section = {
  title: 'Recipes',
  groups: {
    '': [
      ['A box at the edge', 'web/examples/edge-box/README.md'],
      ['A custom back end', 'web/examples/custom-back-end/README.md'],
      ['One firm', 'web/examples/firm/README.md'],
      ['Server-side rendering', 'web/examples/server-rendering/README.md'],
      ['Next.js', 'web/examples/next-js/README.md'],
      ['Servers beside an app', 'web/examples/servers-beside-an-app/README.md']
    ]
  }
}

const reference: Section = {
  title: 'Reference',
  groups: {
    '': [
      ['Options', 'docs/reference/options.md'],
      ['Data types', 'docs/reference/data-types.md'],
      ['Events', 'docs/reference/events.md'],
      ['Errors', 'docs/reference/errors.md'],
      ['Limits', 'docs/reference/limits.md'],
      ['Command line', 'docs/reference/command-line.md'],
      ['HTTP routes', 'docs/reference/http.md'],
      ['File formats and addresses', 'docs/reference/files.md'],
      ['Platforms', 'docs/reference/platforms.md'],
      ['Validation', 'docs/reference/validation.md'],
      ["The order of a device's writes", 'docs/reference/writes.md'],
      ['Tables of TanStack DB', 'docs/reference/tanstack.md'],
      ['Stored formats', 'docs/reference/stored-formats.md'],
      ['Dependencies', 'docs/reference/dependencies.md']
    ],
    Calls: [
      ['Entry points', 'docs/reference/calls.md'],
      ['dynamesh', 'docs/reference/calls/dynamesh.md'],
      ['dynamesh/server', 'docs/reference/calls/server.md'],
      ['dynamesh/react', 'docs/reference/calls/react.md'],
      ['dynamesh/groups', 'docs/reference/calls/groups.md'],
      ['dynamesh/session', 'docs/reference/calls/session.md'],
      ['dynamesh/teams', 'docs/reference/calls/teams.md'],
      ['dynamesh/rendered', 'docs/reference/calls/rendered.md'],
      ['dynamesh/actions', 'docs/reference/calls/actions.md'],
      ['dynamesh/files', 'docs/reference/calls/files.md'],
      ['dynamesh/yjs', 'docs/reference/calls/yjs.md'],
      ['dynamesh/indexes', 'docs/reference/calls/indexes.md'],
      ['dynamesh/order', 'docs/reference/calls/order.md'],
      ['dynamesh/better-auth', 'docs/reference/calls/better-auth.md'],
      ['dynamesh/tanstack', 'docs/reference/calls/tanstack.md'],
      ['dynamesh/agree', 'docs/reference/calls/agree.md'],
      ['dynamesh/derive', 'docs/reference/calls/derive.md'],
      ['dynamesh/http', 'docs/reference/calls/http.md'],
      ['dynamesh/relay', 'docs/reference/calls/relay.md'],
      ['dynamesh/testing', 'docs/reference/calls/testing.md'],
      ['dynamesh/level', 'docs/reference/calls/level.md'],
      ['dynamesh/inspect', 'docs/reference/calls/inspect.md'],
      ['dynamesh/core', 'docs/reference/calls/core.md'],
      ['dynamesh/conformance', 'docs/reference/calls/conformance.md']
    ]
  }
}

export const sections: readonly Section[] = [
  gettingStarted,
  store,
  building,
  operating,
  design,
  recipes,
  reference
]

export const pagesOf = ({ groups }: Section): readonly Page[] => Object.values(groups).flat()
