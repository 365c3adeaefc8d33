/** The sections "A page reaches a box" and "One ring for each site". */
import assert from 'node:assert/strict'
import { createSecret } from '../../../src/platforms/secret.ts'
import { folderWith, guideCommand, guideFile, Machine, passed, printed, run } from './site.ts'
import { openTablet, publish, quit, shows } from './tablet.ts'

export async function pageStory(): Promise<void> {
  const secret = createSecret()
  const box = new Machine('north', { 'site.secret': secret }).at(20)
  const tablet = new Machine('tablet').at(21)
  let server = box.run(guideCommand('--cluster north'))
  await printed(server, 'Ctrl-C')
  const [, join = ''] = /^in a page +(.*)/m.exec(server.output) ?? []
  const site = await publish({
    'index.html': guideFile('index.html').replace(/join: \[.*\]/, join)
  })
  const cloudFiles = {
    'cloud.js': guideFile('cloud.js'),
    'north.secret': secret,
    'south.secret': createSecret()
  }
  const cloud = run(folderWith('cloud', cloudFiles), 'node cloud.js')

  const blocked = await openTablet(tablet.setUplink(true), 'neither', secret)
  await shows(blocked, /This page was denied the permission/)
  await blocked.context().grantPermissions(['local-network-access'])
  await shows(blocked, /Connected by websocket/)
  await quit(blocked)
  passed('a browser that allows neither transport says so, and connects once it may')

  for (const [orders, transport] of (['websocket', 'webrtc-direct'] as const).entries()) {
    const page = await openTablet(tablet.setUplink(true), transport, secret)
    await shows(page, new RegExp(`Orders: ${orders}\\s+Connected by ${transport}`))
    for (const machine of [box, tablet]) machine.setUplink(false)
    await server.stop('SIGKILL')
    await page.reload()
    await shows(page, /^It does not answer/m)
    await page.getByRole('button').click()
    server = box.runIn1970(guideCommand('--join'))
    await printed(server, join)
    await shows(page, new RegExp(`Orders: ${orders + 1}\\s+Connected by ${transport}`))
    assert.ok(!cloud.hasPrinted(`north has ${orders + 1}`))
    box.setUplink(true)
    await printed(cloud, `north has ${orders + 1} orders`)
    await quit(page)
    passed(
      `${transport}: an order outlasts a reload and a reboot without the uplink, and reaches the cloud`
    )
  }
  assert.doesNotMatch(cloud.output, /south has [^0]/)
  site.close()
  box.at(undefined)
}

const login = `export const login = ({ headers }) => headers.get('authorization') === 'Bearer ada' &&
  { user: 'ada', grants: [{ prefix: 'orders', read: true, write: true }] }`

/** Each load adds an order. The fragment is the URL of the session. */
const appPage = (
  address: string
): string => `<!doctype html><head></head><body><script type="module">
  import { text } from 'dynamesh'
  import { openAtBox } from './session.js'
  openAtBox('${address}', 'ada', location.hash.slice(1) || undefined).then(async ({ peer }) => {
    await peer.collection('orders', { of: text() }).put(crypto.randomUUID(), 'soup')
    setInterval(() => {
      const { connections, links } = peer.status()
      const ways = [...connections.map(each => each.transport), ...links.map(each => each.obstacle?.reason)]
      document.body.textContent = [peer.sync().snapshot(), ...ways].join(' ')
    }, 200)
  }).catch(error => { document.body.textContent = error.message })
</script>`

export async function appStory(): Promise<void> {
  const box = new Machine('shop', { 'box.js': guideFile('box.js'), 'login.js': login }).at(20)
  const tablet = new Machine('till').at(22)
  let server = box.run('node box.js')
  await printed(server, '/p2p/')
  const [address = ''] = /^\/ip4.*/m.exec(server.output) ?? []
  const site = await publish({
    'index.html': appPage(address),
    'session.js': guideFile('session.js')
  })

  const blocked = await openTablet(tablet.setUplink(true), 'neither')
  await shows(blocked, /permission/)
  await quit(blocked)
  passed('a session that may not reach the box names the permission')

  for (const transport of ['webrtc-direct', 'websocket'] as const) {
    const asksBox = transport === 'websocket'
    const page = await openTablet(tablet.setUplink(true), transport, asksBox ? '' : '/mesh/session')
    await shows(page, new RegExp(`on the server ${transport}`))
    tablet.setUplink(false)
    await server.stop('SIGKILL')
    await page.reload()
    await shows(page, /no-answer/)
    // In 1970 a box takes only the tickets that it issues then.
    server = asksBox ? box.runIn1970('node box.js') : box.run('node box.js')
    await shows(page, new RegExp(`on the server ${transport}`))
    await quit(page)
    passed(`${transport}: a session outlasts a reload and a reboot without the uplink`)
  }
  site.close()
}
