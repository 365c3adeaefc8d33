/**
 * A small internet. This process's namespace has the servers; each home is two more namespaces.
 *
 *     browser 192.168.n.2 ── router (nftables) 198.51.n.2 ── 203.0.113.1: HAProxy with TLS before page and edge peers, coturn
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { request } from 'node:https'
import type { Duplex } from 'node:stream'
import { chromium, type Browser, type LaunchOptions } from 'playwright'
import { chromiumFlags, ensureBrowser } from '../../setup/browser.ts'

export const serverIp = '203.0.113.1'
export const privateServerIp = '10.9.0.1'
export const edgePorts = [4302, 4304] as const
export const proxyIdleMs = 60_000
export const turnUser = { username: 'ada', credential: 'test-only' } as const
const silentPort = 4310

export type Router = 'plain' | 'symmetric' | 'no-udp'

export function shell(script: string, input = ''): void {
  execFileSync('sh', ['-ec', script], { input, stdio: 'pipe' })
}

export function createInternet(): void {
  if (process.pid !== 1)
    throw new Error(
      'This changes the network: start it by `npm run long -- networks`, which gives it namespaces of its own.'
    )
  shell(`mount -t tmpfs tmpfs /run
    ip link set lo up
    ip address add ${serverIp} dev lo
    ip address add ${privateServerIp} dev lo
    echo 1 > /proc/sys/net/ipv4/ip_forward`)
}

/**
 * `app.example` is the page, `second.example` the second edge peer, and any other name the first.
 */
export function startServers(pagePort: string): void {
  createServer()
    .on('upgrade', (_, socket) =>
      socket
        .on('error', () => {})
        .write('HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: silence\r\n\r\n')
    )
    .listen(silentPort, '127.0.0.1')
  const backends = Object.entries({
    app: pagePort,
    shop: edgePorts[0],
    second: edgePorts[1],
    silent: silentPort
  })
  writeFileSync(
    '/run/haproxy.cfg',
    `global
      maxconn 200
    defaults
      mode http
      ${['connect', 'client', 'server', 'tunnel'].map(kind => `timeout ${kind} ${proxyIdleMs}`).join('\n')}
    frontend tls
      bind :443 ssl crt /run/site.pem
      use_backend %[req.hdr(host),field(1,.)]
      default_backend shop
    ${backends.map(([name, port]) => `backend ${name}\nserver one 127.0.0.1:${port}\n`).join('')}`
  )
  shell(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=example -keyout /run/site.pem.key -out /run/site.pem
    haproxy -D -f /run/haproxy.cfg`)
  startCoturn()
}

/** The server for STUN and TURN. */
export function startCoturn(): void {
  const account = `--lt-cred-mech --realm example --user ${turnUser.username}:${turnUser.credential} --db /run/turn.db`
  spawn(
    'turnserver',
    `-n -L ${serverIp} -E ${serverIp} --no-tls --no-dtls --no-cli --log-file stdout ${account}`.split(
      ' '
    ),
    {
      stdio: 'ignore'
    }
  )
}

/** Resolves when the proxy has cut a tunnel that carries nothing. */
export async function silentTunnelCut(): Promise<void> {
  const headers = { host: 'silent.example', connection: 'upgrade', upgrade: 'silence' }
  const [, socket] = (await once(
    request({ host: serverIp, headers, rejectUnauthorized: false }).end(),
    'upgrade'
  )) as [unknown, Duplex]
  await once(socket.resume(), 'close')
}

/** Builds home number `n`, and starts a browser in it. */
export function openHome(n: number): Promise<Browser> {
  return chromium.launch(buildHome(n))
}

/** Builds home number `n`, and returns the options that start a browser in it. */
export function buildHome(n: number): LaunchOptions {
  shell(`ip netns add router${n}
    ip netns add home${n}
    ip link add line${n} type veth peer name wan netns router${n}
    ip -n router${n} link add lan type veth peer name eth0 netns home${n}
    ip address add 198.51.${n}.1/24 dev line${n}
    ip -n router${n} address add 198.51.${n}.2/24 dev wan
    ip -n router${n} address add 192.168.${n}.1/24 dev lan
    ip -n home${n} address add 192.168.${n}.2/24 dev eth0
    ip -n home${n} link set eth0 addrgenmode none
    ip link set line${n} up
    for link in wan lan; do ip -n router${n} link set $link up; done
    for link in lo eth0; do ip -n home${n} link set $link up; done
    ip -n router${n} route add default via 198.51.${n}.1
    ip -n home${n} route add default via 192.168.${n}.1
    ip netns exec router${n} sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'`)
  const executablePath = `/run/browser${n}`
  writeFileSync(
    executablePath,
    `#!/bin/sh\nexec ip netns exec home${n} '${ensureBrowser()}' "$@"\n`,
    { mode: 0o755 }
  )
  const args = [
    ...chromiumFlags,
    '--no-proxy-server',
    '--ignore-certificate-errors',
    `--host-resolver-rules=MAP *.example ${serverIp}`
  ]
  return { executablePath, args }
}

/**
 * A plain router keeps the source port; a symmetric one takes a random port for each destination.
 */
export function setRouter(n: number, router: Router): void {
  shell(
    `ip netns exec router${n} nft -f -`,
    `flush ruleset
    table ip router {
      chain inward { type filter hook input priority 0; iifname wan drop; }
      chain through { type filter hook forward priority 0; ${router === 'no-udp' ? 'ip protocol udp drop;' : ''} }
      chain outward { type nat hook postrouting priority 100; oifname wan masquerade ${router === 'symmetric' ? 'fully-random' : ''}; }
    }\n`
  )
}
