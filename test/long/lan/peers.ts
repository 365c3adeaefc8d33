/** The section "Peers on a LAN". */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { controlClient } from '../../../src/cli/access/control/client.ts'
import { dataFolderDefault } from '../../../src/cli/shell/invocation/shared-flags.ts'
import { createSecret } from '../../../src/platforms/secret.ts'
import { poll } from '../../setup/scrape.ts'
import { guideCommand, guideFile, Machine, passed, printed, run } from './site.ts'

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
