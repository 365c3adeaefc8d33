/** Actions that wait for a service which never answers leave room for other actions. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction } from '../../../../src/app/actions/definition.ts'
import { newId } from '../../../../src/app/actions/stored.ts'
import { concurrentActionsMax } from '../../../../src/dynamo/core/limits.ts'
import { inboxScopeOf, inboxList, senderOf } from '../../../../src/app/keys/action-keys.ts'
import { doing } from './shop.ts'
import { Stage } from './stage.ts'

test('a payment is done before any of the actions that hang has run out of time', async () => {
  const stage = new Stage({ partitions: 8 })
  const { cluster } = stage
  const [server = expect.unreachable()] = await stage.addServers(1)
  const hanging = { invite: 0, check: 0 }
  const paid: string[] = []
  const silence = (name: keyof typeof hanging) => new Promise(() => void (hanging[name] += 1))
  stage.addBackEnd(process =>
    stage.serve(process, {
      invite: doing(({ step }) => step('mail', () => silence('invite'))),
      check: defineAction({ input: z.null(), decide: () => silence('check'), apply() {} }),
      pay: doing(({ user }) => paid.push(user))
    })
  )
  const send = (users: readonly (readonly [user: string, ...names: string[]])[]) =>
    cluster.ask(server, peer =>
      Promise.all(
        users.map(([user, ...names]) => {
          const sender = senderOf(user, 'phone')
          const actions = names.map((name, at) => {
            const id = newId(cluster.peer(server).clock.wallMs() + at, new Uint8Array(8))
            return { id, order: at + 1, name, input: null }
          })
          return peer.put([inboxList(inboxScopeOf(sender)), sender], null, JSON.stringify(actions))
        })
      )
    )
  const numbers = Array.from({ length: concurrentActionsMax + 2 }, (_, at) => at)
  // An invitation behind a payment must not hang in the turn of that payment.
  await send(numbers.map(at => [`host-${at}`, 'pay', 'invite']))
  await send(numbers.map(at => [`guest-${at}`, 'check']))
  await cluster.runUntil(() => Math.min(hanging.invite, hanging.check) >= concurrentActionsMax)
  await send([['ben', 'pay']])
  await cluster.runUntil(() => paid.includes('ben'))
  expect([paid.includes('ben'), stage.failures]).toEqual([true, []])
  expect(hanging).toEqual({ invite: concurrentActionsMax, check: concurrentActionsMax })
})
