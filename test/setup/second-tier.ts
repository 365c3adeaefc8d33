/**
 * The test files that `npm run test:rest` runs, and `npm test` does not. They take long, and each
 * promise that they try has a test in the first tier too. A file that is not listed here is in the
 * first tier, so no file can be left out of both.
 */
export const secondTier: readonly string[] = [
  // The tarball is packed and installed, and every snippet of the manual is run.
  'test/package/package.test.ts',
  'test/package/frameworks-guides.test.ts',
  // The demo page and the examples in Chromium.
  'test/e2e/approvals.test.ts',
  'test/e2e/better-auth.test.ts',
  'test/e2e/browse.test.ts',
  'test/e2e/built-starter.test.ts',
  'test/e2e/console.test.ts',
  'test/e2e/day.test.ts',
  'test/e2e/page-dynamo.test.ts',
  'test/e2e/page-words.test.ts',
  'test/e2e/page.test.ts',
  'test/e2e/real-input.test.ts',
  'test/e2e/rendered.test.ts',
  'test/e2e/site.test.ts',
  'test/e2e/starter-login.test.ts',
  'test/e2e/team-board-large.test.ts',
  'test/e2e/team-board-start.test.ts',
  'test/e2e/team-board.test.ts',
  'test/e2e/three-files.test.ts',
  'test/e2e/tutorial.test.ts',
  'test/e2e/typing.test.ts',
  // Better Auth's own suites for adapters.
  'test/nodejs/integrations/better-auth/suites-on-one-server.test.ts',
  'test/nodejs/integrations/better-auth/suites-on-three-servers.test.ts',
  // The network behind proxies, and over a week.
  'test/nodejs/adapters/network-proxy.test.ts',
  'test/nodejs/adapters/network-week.test.ts'
]
