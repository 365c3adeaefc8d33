/** Only an app that uses the adapter needs a certain version of Better Auth. */
import { betterAuth } from 'better-auth'
import { expect, test } from 'vitest'
import {
  mustBeSupported,
  runningVersion
} from '../../../../src/integrations/better-auth/version.ts'
import { quickOptions } from '../../../setup/app/accounts.ts'
import { readText } from '../../../setup/project.ts'

test('the package installs beside any version', () => {
  expect(JSON.parse(readText('package.json'))).toMatchObject({
    peerDependencies: { 'better-auth': '*' }
  })
})

test('the adapter knows the running version, and refuses one that it does not fit', async () => {
  const { version } = await betterAuth(quickOptions).$context
  expect(runningVersion()).toBe(version)
  for (const fit of [version, '1.10.0']) expect(() => mustBeSupported(fit)).not.toThrow()
  for (const unfit of ['1.6.40', '1.7.4', '2.0.0'])
    expect(() => mustBeSupported(unfit)).toThrow('Install better-auth@')
})
