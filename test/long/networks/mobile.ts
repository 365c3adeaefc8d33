/** What makes a home of `internet.ts` a phone: a slow and long line, and an address that changes. */
import { spawn } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { networkInterfaces } from 'node:os'
import { poll } from '../../setup/poll.ts'
import { shell } from './internet.ts'

/** Limits both directions of home `n`, each with a buffer of 30 packets. */
export function limitRate(n: number, kilobits: number): void {
  const bucket = `root tbf rate ${kilobits}kbit burst 3000 limit 45000`
  shell(`for link in wan lan; do tc -n router${n} qdisc replace dev $link ${bucket}; done`)
}

/**
 * Delays all packets to home `n`. Not every kernel has netem, so they take a detour: through a TUN
 * device, to a socket here that sends each one back later.
 */
export async function addDelay(n: number, delayMs: number): Promise<void> {
  const echo = createSocket('udp4', (packet, { port, address }) => {
    setTimeout(() => echo.send(packet, port, address), delayMs)
  })
  await once(echo.bind(0, '127.0.0.1'), 'listening')
  const tun = 'TUN:192.0.2.1/32,tun-name=detour,iff-no-pi,iff-up'
  spawn('socat', [tun, `UDP:127.0.0.1:${echo.address().port}`], { stdio: 'inherit' })
  await poll('the TUN device', () => 'detour' in networkInterfaces())
  shell(`cd /proc/sys/net/ipv4/conf
    for filter in */rp_filter; do echo 0 > $filter; done
    echo 1 > detour/accept_local
    ip route add default dev detour table 7
    ip rule add iif detour lookup main priority 10
    ip rule add to 198.51.${n}.0/24 lookup 7 priority 20`)
}

let lastHost = 2

/** Gives home `n` another public address. Its connections fall silent, and get no reset. */
export function changeAddress(n: number): void {
  shell(`ip netns exec router${n} nft 'add rule ip router through ct state new,invalid tcp flags & syn == 0 drop'
    ip -n router${n} -4 address flush dev wan
    ip -n router${n} address add 198.51.${n}.${++lastHost}/24 dev wan
    ip -n router${n} route replace default via 198.51.${n}.1`)
}
