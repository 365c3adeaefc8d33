/**
 * The slowest test files take turns in CI: each commit runs one of these shares, which cost about the
 * same, and `npm run test:all` runs them all. Most are long stories with real browsers and processes:
 * of the starters, the demo, the integrations and the app framework. The tests of rings, of the
 * outbox, of stored data and of who is in a group run for every commit, as do those in `promises.ts`.
 */
export const turns: readonly (readonly string[])[] = [
  ['test/e2e/groups/p2p-starter.test.ts'],
  [
    'test/e2e/app/tutorial.test.ts',
    'test/nodejs/cli/processes.test.ts',
    'test/e2e/app/three-files.test.ts',
    'test/package/frameworks-guides.test.ts'
  ],
  [
    'test/e2e/groups/group-files.test.ts',
    'test/e2e/groups/p2p-starter-relay.test.ts',
    'test/e2e/store/copied-profile.test.ts',
    'test/e2e/app/approvals.test.ts',
    'test/nodejs/app/actions/deploys.test.ts',
    'test/e2e/relay/worker-albums.test.ts',
    'test/e2e/groups/full-phone.test.ts'
  ],
  [
    'test/e2e/groups/family.test.ts',
    'test/e2e/groups/group-hooks.test.ts',
    'test/nodejs/relay/network.test.ts',
    'test/e2e/relay/worker-relay.test.ts',
    'test/e2e/app/rendered.test.ts',
    'test/simulated/integrations/better-auth/accounts.test.ts',
    'test/e2e/integrations/typing.test.ts',
    'test/e2e/web/console.test.ts'
  ],
  [
    'test/e2e/app/built-starter.test.ts',
    'test/simulated/app/rules/rules.test.ts',
    'test/nodejs/cli/operator/erase.test.ts',
    'test/nodejs/cli/following.test.ts',
    'test/e2e/app/better-auth.test.ts',
    'test/nodejs/app/server/island.test.ts',
    'test/e2e/store/cleared-tabs.test.ts',
    'test/nodejs/app/files/life.test.ts',
    'test/nodejs/app/jobs/real-server.test.ts'
  ],
  [
    'test/simulated/app/day/day.test.ts',
    'test/e2e/web/page-tour.test.ts',
    'test/e2e/web/page-dynamo.test.ts',
    'test/e2e/web/lan.test.ts',
    'test/nodejs/app/model/space.test.ts',
    'test/nodejs/app/server/folder.test.ts',
    'test/nodejs/cli/operator/teams.test.ts',
    'test/nodejs/adapters/network-proxy.test.ts',
    'test/nodejs/app/teams/crashes.test.ts'
  ],
  [
    'test/e2e/app/team-board.test.ts',
    'test/nodejs/integrations/better-auth/suites-on-three-servers.test.ts',
    'test/e2e/groups/notifications.test.ts',
    'test/e2e/web/real-input.test.ts',
    'test/nodejs/integrations/better-auth/suites-on-one-server.test.ts',
    'test/simulated/planted-bugs/planted-bugs.test.ts',
    'test/e2e/store/reopening.test.ts',
    'test/nodejs/app/model/rejected-action.test.ts',
    'test/nodejs/integrations/better-auth/app.test.ts'
  ],
  [
    'test/e2e/web/page.test.ts',
    'test/e2e/app/starter-login.test.ts',
    'test/e2e/groups/browsers-alone.test.ts',
    'test/e2e/app/model.test.ts',
    'test/e2e/app/day.test.ts',
    'test/nodejs/app/model/servers.test.ts',
    'test/nodejs/cli/operating-pages.test.ts',
    'test/e2e/integrations/shared-text.test.ts',
    'test/package/testing-guide.test.ts'
  ]
]

/** The files that wait for another commit. `turn` is the number of commits. */
export function filesOutOfTurn(turn: number): readonly string[] {
  return turns.filter((_, index) => index !== turn % turns.length).flat()
}
