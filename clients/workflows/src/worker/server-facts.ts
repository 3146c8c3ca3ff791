// What the server has told a worker about itself. Temporal's server only tells the size of a value.

import type { Connection } from '../transport/connection.js';

export class ServerFacts {
  bytesMax = 2 << 20;
  historyEventsMax = Infinity;
  historyBytesMax = Infinity;
  /** If an event has come before a close, the server still records the markers of that commit. */
  keepsMarkers = false;
  /** It has the call PollBufferedEvents. */
  showsBufferedEvents = false;

  constructor(private readonly connection: Connection) {}

  async load(): Promise<void> {
    const { namespaceInfo } = await this.connection.call('DescribeNamespace', {});
    const data = namespaceInfo?.data ?? {};
    this.bytesMax = namespaceInfo?.limits?.blobSizeLimitError || this.bytesMax;
    this.historyEventsMax = Number(data['steadfast.historyCountLimit']) || Infinity;
    this.historyBytesMax = Number(data['steadfast.historySizeLimit']) || Infinity;
    this.keepsMarkers = data['steadfast.keepsMarkersOfRefusedClose'] === 'true';
    this.showsBufferedEvents = data['steadfast.pollsBufferedEvents'] === 'true';
  }

  /** Keeps the known facts if the server does not answer. The polls report that. */
  async refresh(): Promise<void> {
    await this.load().catch(() => {});
  }
}
