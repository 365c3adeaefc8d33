/** The network inside the benchmark's namespace. */
import { execFileSync, spawn } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'

const shell = (lines: string): unknown => execFileSync('sh', ['-ec', lines])

export async function buildNetwork(roundTripMs: number): Promise<void> {
  // Chromium gathers no ICE candidates on loopback, so the namespace gets a link that leads nowhere.
  shell(`ip link add lan0 type veth peer name lan1
    ip address add 10.77.0.1/24 dev lan0
    for link in lan0 lan1; do ip link set $link addrgenmode none; done
    for link in lo lan0 lan1; do ip link set $link up; done
    ip route add default dev lan0`)
  if (roundTripMs > 0) await delayEveryPacket(roundTripMs / 2)
}

/**
 * Delays HTTP, WebSockets and WebRTC alike, also on a kernel without netem. Each packet is routed
 * into a TUN device, from which socat brings it to a UDP socket that returns it later.
 */
async function delayEveryPacket(oneWayMs: number): Promise<void> {
  const echo = createSocket({ type: 'udp6', recvBufferSize: 2 ** 24 })
  echo.on('message', (packet, { port }) => {
    setTimeout(() => echo.send(packet, port, '::1'), oneWayMs)
  })
  await once(echo.bind(0, '::1'), 'listening')
  const ends = ['TUN,tun-name=delay,iff-no-pi', `UDP6:[::1]:${echo.address().port}`]
  spawn('socat', ends, { stdio: 'inherit' })
  while (!readFileSync('/proc/net/dev', 'utf8').includes('delay:')) await pause(20)
  shell(`ip link set delay addrgenmode none txqueuelen 10000 up
    for flag in accept_local route_localnet; do echo 1 > /proc/sys/net/ipv4/conf/delay/$flag; done
    ip route add 127.0.0.1 dev delay src 127.0.0.1 table 100
    ip route add 10.77.0.1 dev delay src 10.77.0.1 table 100
    ip rule add priority 20 lookup local
    ip rule delete priority 0
    ip rule add priority 10 iif lo lookup 100`)
}
