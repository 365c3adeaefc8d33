import { expect, test } from 'vitest'
import { inRealm, installRealms } from './realm.ts'
import { Scene } from './scene.ts'

test('a day that ends leaves the next one its clock, and the last one restores the real clock', () => {
  const realNow = Object.getOwnPropertyDescriptor(Date, 'now')
  const { realm } = new Scene(1, false)
  const [endFirst, endSecond] = [installRealms(), installRealms()]
  endFirst()
  const nowMs = inRealm(realm, () => Date.now())
  endSecond()
  expect(nowMs).toBe(realm.clock.wallMs())
  expect(Object.getOwnPropertyDescriptor(Date, 'now')).toEqual(realNow)
})
