/**
 * libp2p's WebRTC transport, patched so that peers which still run dynamesh 0.10 can dial this one.
 *
 * In libp2p, both ends close the data channel `init`, which only serves the handshake. Say that Ada
 * runs 0.10 and dials Ben. If Ben closes the channel before Ada has seen it open, she waits for it
 * to open until her dial times out. So with this patch Ben, the dialled end, leaves the closing to
 * Ada.
 */
import type { StreamMuxerFactory, Upgrader } from '@libp2p/interface'
import type { TransportFactory } from '../transport-set.ts'
import { optionalMemberParts } from './member-parts.ts'
import { optionalPart } from './private-parts.ts'

interface ChannelHandler {
  onDataChannel: (channel: RTCDataChannel, earlyMessages?: unknown) => void
}

export function patchedWebRtc(create: TransportFactory): TransportFactory {
  return components => {
    const upgrader: Pick<Upgrader, 'createInboundAbortSignal' | 'upgradeInbound'> = {
      createInboundAbortSignal: signal => components.upgrader.createInboundAbortSignal(signal),
      upgradeInbound: (connection, options) => {
        if (options?.muxerFactory !== undefined) ignoreInitChannel(options.muxerFactory)
        return components.upgrader.upgradeInbound(connection, options)
      }
    }
    const patchedComponents = Object.create(components, {
      upgrader: { value: upgrader }
    }) as typeof components
    return create(patchedComponents)
  }
}

function ignoreInitChannel(factory: StreamMuxerFactory): void {
  const create = factory.createStreamMuxer.bind(factory)
  factory.createStreamMuxer = connection => {
    const muxer = create(connection)
    const handler = optionalPart<ChannelHandler>(optionalMemberParts.webRtcMuxer, muxer)
    if (handler === undefined) return muxer
    const handle = handler.onDataChannel.bind(handler)
    handler.onDataChannel = (channel, earlyMessages) => {
      if (channel.label !== 'init') handle(channel, earlyMessages)
    }
    return muxer
  }
}
