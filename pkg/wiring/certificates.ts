import { X509Certificate } from "node:crypto";

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * The certificates in a PEM text, in its order: a node's own comes first.
 * @throws the system's error for one that cannot be understood
 */
export function toCertificates(text: string): readonly X509Certificate[] {
  return (text.match(PEM) ?? []).map((pem) => new X509Certificate(pem));
}

/** Unix time in milliseconds. */
export const endOf = (certificate: X509Certificate): number => Date.parse(certificate.validTo);
