/** Next.js loads the package several times, so the rules and the back end may have a copy each. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import type * as Definition from '../../../../src/app/actions/definition.ts'
import { actionsOf, refuse, serveActions } from '../../../../src/entry/actions.ts'
import { testCluster } from '../../../../src/entry/testing.ts'

test('a refusal that another copy has made keeps its reason', async () => {
  const url = new URL('../../../../src/app/actions/definition.ts?second', import.meta.url)
  const second = (await import(url.href)) as typeof Definition
  expect(second.refuse).not.toBe(refuse)
  const cluster = await testCluster()
  onTestFinished(() => cluster.stop())
  const decide = () => second.refuse('Only the owner may close the book.')
  serveActions(cluster.server, { close: { input: z.null(), decide, apply() {} } })
  const actions = actionsOf(await cluster.device({ user: 'ben', grants: [] }), 'ben')
  expect((await actions.answer(await actions.send('close', null))).refusal).toMatchObject({
    code: 'rule',
    reason: 'Only the owner may close the book.'
  })
})
