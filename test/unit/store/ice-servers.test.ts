/** The option `iceServers` as a function. */
import { expect, test } from 'vitest'
import { freshIceServers } from '../../../src/store/engine/driver/fresh-ice-servers.ts'
import { virtualClock } from '../../setup/virtual-clock.ts'

test('TURN credentials are renewed through a week, and the last ones are used while the function fails or hangs', async () => {
  const [clock, warnings] = [virtualClock(), [] as unknown[]]
  let calls = 0
  let answer = (): unknown => [
    { urls: 'turn:edge.example', username: 'ada', credential: `secret ${++calls}` }
  ]
  const servers = freshIceServers(() => answer(), clock, {
    debug: () => {},
    info: () => {},
    warn: (...told) => void warnings.push(told)
  })
  const credential = async () => {
    const [[first]] = await Promise.all([servers(), clock.advance(5000)])
    return first?.credential
  }
  for (let day = 1; day <= 7; day++) {
    expect([await credential(), await credential()]).toEqual([`secret ${day}`, `secret ${day}`])
    await clock.advance(86_400_000)
  }
  for (answer of [
    () => Promise.reject(new Error('secret')),
    () => [{ urls: 'turn:edge.example' }],
    () => new Promise(() => {})
  ]) {
    expect(await credential()).toBe('secret 7')
    await clock.advance(86_400_000)
  }
  expect(warnings).toHaveLength(2)
  expect(JSON.stringify(warnings)).not.toContain('secret')
})
