/** The guide "At the edge", on a LAN of network namespaces. `test/long/lan/` has the stories. */
import { spawnSync } from 'node:child_process'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Shell } from '../../setup/followed-page.ts'
import { projectFolder } from '../../setup/project.ts'

/** Multicast must not leave the test, so it does not run on the machine's own network. */
const hasNamespaces =
  spawnSync('unshare', ['--net', '--pid', '--mount-proc', '--fork', 'true']).status === 0

async function stepsPassedIn(stories: string): Promise<number | undefined> {
  const run = new Shell(projectFolder, `'${process.execPath}' test/long/lan/run.ts ${stories}`)
  onTestFinished(() => run.stop('SIGKILL'))
  return (await run.succeeds()).match(/^ok /gm)?.length
}

describe.runIf(hasNamespaces)('on a LAN', { timeout: 900_000 }, () => {
  test('peers find each other, also after a power cut', async () => {
    expect(await stepsPassedIn('answers peers link-local')).toBe(6)
  })

  test('a copied device takes a new identity, and a copied server warns', async () => {
    expect(await stepsPassedIn('copies')).toBe(2)
  })

  test('tickets and https pages work without the uplink', { tags: ['long'] }, async () => {
    expect(await stepsPassedIn('tickets page app')).toBe(7)
  })
})
