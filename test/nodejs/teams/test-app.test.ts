import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { defineAction } from '../../../src/entry/actions.ts'
import { testApp } from '../../../src/entry/testing.ts'
import { rules } from './app.ts'

test('testApp gives the failure of an action to onError', async () => {
  const error = new Error('The mail server is away.')
  const mail = defineAction({
    input: z.null(),
    decide: () => null,
    apply: () => Promise.reject(error)
  })
  const { promise: told, resolve: onError } = Promise.withResolvers<unknown>()
  const app = await testApp({ teams: rules, actions: () => ({ mail }), onError })
  onTestFinished(app.stop)

  await (await app.logIn('ada')).actions.send('mail', null)
  expect(await told).toMatchObject({ stage: 'apply', error })
})
