package shop;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.temporal.api.common.v1.Payload;
import io.temporal.payload.codec.PayloadCodec;
import io.temporal.payload.codec.PayloadCodecException;
import java.util.List;
import java.util.Random;

/** Like a cipher, it never encodes a payload twice in the same way. */
final class Codec implements PayloadCodec {
  private static final ByteString ENCODING = ByteString.copyFromUtf8("binary/reversed");
  private static final int NONCE_BYTES = 8;

  @Override
  public List<Payload> encode(List<Payload> payloads) {
    return payloads.stream().map(Codec::encodeOne).toList();
  }

  @Override
  public List<Payload> decode(List<Payload> payloads) {
    return payloads.stream().map(Codec::decodeOne).toList();
  }

  private static Payload encodeOne(Payload payload) {
    byte[] nonce = new byte[NONCE_BYTES];
    new Random().nextBytes(nonce);
    ByteString data = ByteString.copyFrom(nonce).concat(reversed(payload.toByteString()));
    return Payload.newBuilder().putMetadata("encoding", ENCODING).setData(data).build();
  }

  private static Payload decodeOne(Payload payload) {
    if (!ENCODING.equals(payload.getMetadataMap().get("encoding"))) {
      return payload;
    }
    try {
      return Payload.parseFrom(reversed(payload.getData().substring(NONCE_BYTES)));
    } catch (InvalidProtocolBufferException error) {
      throw new PayloadCodecException(error);
    }
  }

  private static ByteString reversed(ByteString data) {
    byte[] bytes = new byte[data.size()];
    for (int i = 0; i < bytes.length; i++) {
      bytes[i] = data.byteAt(bytes.length - 1 - i);
    }
    return ByteString.copyFrom(bytes);
  }
}
