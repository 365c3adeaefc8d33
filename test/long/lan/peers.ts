/** The section "Peers on a LAN". */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { controlClient } from '../../../src/cli/access/control/client.ts'
import { dataFolderDefault } from '../../../src/cli/shell/invocation/shared-flags.ts'
import { createKey } from '../../../src/platforms/nodejs/authority.ts'
import { createSecret } from '../../../src/platforms/secret.ts'
import type { Shell } from '../../setup/followed-page.ts'
import { poll } from '../../setup/poll.ts'
import { guideCommand, guideFile, Machine, passed, printed, run, shell } from './site.ts'

/** Waits until the box is connected to so many others, and knows no further member. */
function isLinked(box: Machine, others: number): Promise<void> {
  return poll(`${box.name} has ${others} links`, async () => {
    const status = await controlClient(join(box.folder, dataFolderDefault))
      .then(peer => peer.status())
      .catch(() => undefined)
    return (
      status?.state === 'up' &&
      status.links.length === others &&
      status.links.every(({ way }) => way === 'direct')
    )
  })
}

/** The ticket is issued once, while the clock is right. */
const ticketedBox = (key: string): string => `
  import { existsSync, readFileSync, writeFileSync } from 'node:fs'
  import { authorityOf, createPeer, issueTicket } from 'dynamesh/server'
  const peer = await createPeer({
    cluster: 'mill', storage: 'data', lan: true, authority: authorityOf('${key}'),
    listen: ['/ip4/0.0.0.0/tcp/0', '/ip4/0.0.0.0/udp/0/webrtc-direct'],
    ticket({ peerId }) {
      if (!existsSync('ticket'))
        writeFileSync('ticket', issueTicket('${key}', { cluster: 'mill', peerId, role: 'replica' }))
      return readFileSync('ticket', 'utf8')
    }
  })
  console.log(peer.status().addresses.join(' '))
  setInterval(() => {
    if (peer.status().connections.length > 0)
      peer.put(crypto.randomUUID(), null, 'x', { w: 2 }).then(() => console.log('stored'), () => {})
  }, 500)`

export async function ticketsStory(): Promise<void> {
  const files = { 'box.js': ticketedBox(createKey()) }
  const boxes = ['wheel', 'silo'].map(name => new Machine(name, files))
  const first = boxes.map((box, index) => box.at(40 + index).run('node box.js'))
  for (const program of first) await printed(program, 'stored')
  await Promise.all(first.map(program => program.stop('SIGKILL')))
  const second = boxes.map((box, index) => box.at(50 + index).runIn1970('node box.js'))
  for (const program of second) await printed(program, 'stored')
  const webRtcOf = ({ output }: Shell): string =>
    /\/udp\/\S+/.exec(output)?.[0] ?? assert.fail(output)
  assert.deepEqual(second.map(webRtcOf), first.map(webRtcOf))
  passed('boxes with tickets meet again in 1970, and keep their ports for WebRTC')
}

export async function peersStory(): Promise<void> {
  await run('/run', guideCommand('dynamesh secret')).succeeds()
  const files = {
    'site.secret': readFileSync('/run/site.secret', 'utf8'),
    'sensor.js': guideFile('sensor.js')
  }
  const start = guideCommand('--cluster farm')
  const barn = new Machine('barn', files).at(11)
  const shed = new Machine('shed', files).at(12)
  const field = new Machine('field', files)
  const neighbour = new Machine('neighbour', { 'site.secret': createSecret() }).at(14)
  const foreign = neighbour.run(start)
  const sensor = field.run('node sensor.js')
  const first = [sensor, barn.run(start), shed.run(start)]
  await printed(sensor, 'stored')
  field.at(13)
  for (const box of [barn, shed]) await isLinked(box, 2)
  assert.match(await barn.run('npx dynamesh get valve --r 3').succeeds(), /open/)
  passed('three peers form one ring, although one wrote before it had an address')

  await Promise.all(first.map(program => program.stop('SIGKILL')))
  const second = [
    shed.at(11).runIn1970(start),
    barn.at(32).runIn1970(start),
    field.at(33).runIn1970(`${start} --data sensor-data`)
  ]
  for (const box of [barn, shed]) await isLinked(box, 2)
  await shed.run('npx dynamesh put pump --value running --w 3').succeeds()
  assert.match(await barn.run('npx dynamesh get pump').succeeds(), /running/)
  passed('after a power cut they meet again, with new addresses and clocks at 1970')

  const reading = "console.log('values:', (await peer.get('pump')).values.length)"
  const reader = files['sensor.js'].replace(/await peer\.put.*/, reading)
  const newcomer = new Machine('newcomer', { ...files, 'reader.js': reader })
    .at(15)
    .run('node reader.js')
  await printed(newcomer, 'values:')
  assert.match(newcomer.output, /values: 1/)
  passed("a newcomer's first read has the data")

  await isLinked(neighbour, 0)
  for (const { output } of [foreign, ...first, ...second])
    assert.doesNotMatch(output, /refused|not let in/)
  passed('a cluster with the same name and another secret has met nobody')
}

/** Without a DHCP server, each box gives itself an address in 169.254.0.0/16 (RFC 3927). */
export async function linkLocalStory(): Promise<void> {
  const files = { 'site.secret': createSecret() }
  const boxes = ['bow', 'stern'].map(name => new Machine(name, files))
  for (const [index, box] of boxes.entries()) {
    shell(`ip -n ${box.name} address add 169.254.${index + 1}.7/16 dev eth0`)
    box.run(guideCommand('--cluster farm'))
  }
  for (const box of boxes) await isLinked(box, 1)
  passed('boxes with link-local addresses meet without a router')
}
