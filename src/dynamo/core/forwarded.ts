/**
 * Tells whether an HTTP request has passed a proxy. A proxy that adds no header cannot be seen this
 * way.
 */

/**
 * The headers of RFC 7239 and RFC 9110, and those that common proxies, tunnels and content networks
 * add.
 */
const proxyHeader =
  /forwarded|^via$|(real|client|connecting|remote)-?(ip|addr)|^(cdn-loop|x-(envoy|original|amzn|azure|arr)-.*|(cf|fly|ngrok|tailscale)-.*)$/i

/**
 * The first of these header names that a proxy has added. Its value is not looked at, because the
 * client may have chosen it.
 */
export function proxyHeaderAmong(names: readonly string[]): string | undefined {
  return names.find(name => proxyHeader.test(name))
}
