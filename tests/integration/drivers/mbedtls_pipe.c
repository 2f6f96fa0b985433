// A TLS 1.2 client on mbedTLS without tickets, as in a device's firmware.
//
//   mbedtls_pipe PORT SESSION_FILE CIPHER certificate CA CERT KEY
//   mbedtls_pipe PORT SESSION_FILE CIPHER psk IDENTITY KEY_TEXT
//
// It copies bytes between the broker on 127.0.0.1 and its standard input, which is a socket. It
// prints "full" or "resumed" after the handshake, and at the end the largest record that it has
// received, with its header. It resumes the session in SESSION_FILE, and saves the new one there.
// An empty CIPHER offers all. Exit code 1: the handshake has failed.
#define MBEDTLS_ALLOW_PRIVATE_ACCESS
#include <mbedtls/net_sockets.h>
#include <mbedtls/ssl.h>
#include <mbedtls/version.h>
#include <poll.h>
#include <psa/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>

enum { kHeaderBytes = 5 };

static size_t largest_record;

static void Must(int result, const char* what) {
  if (result >= 0) return;
  printf("failed: %s: -0x%x\n", what, -result);
  exit(1);
}

static int Random(void* unused, unsigned char* out, size_t size) {
  (void)unused;
  return getrandom(out, size, 0) == (ssize_t)size ? 0 : -1;
}

static int ReceiveAndMeasure(void* net, unsigned char* buffer, size_t size) {
  static size_t at, length;
  const int got = mbedtls_net_recv(net, buffer, size);
  for (int i = 0; i < got; ++i) {
    if (at == 3 || at == 4) length = length << 8 | buffer[i];
    if (++at < kHeaderBytes + length) continue;
    if (at > largest_record) largest_record = at;
    at = length = 0;
  }
  return got;
}

static void UseCertificate(mbedtls_ssl_config* config, char** files) {
  static mbedtls_x509_crt authority, own;
  static mbedtls_pk_context key;
  Must(mbedtls_x509_crt_parse_file(&authority, files[0]), "authority");
  Must(mbedtls_x509_crt_parse_file(&own, files[1]), "certificate");
#if MBEDTLS_VERSION_MAJOR >= 3
  Must(mbedtls_pk_parse_keyfile(&key, files[2], NULL, Random, NULL), "key");
#else
  Must(mbedtls_pk_parse_keyfile(&key, files[2], NULL), "key");
#endif
  mbedtls_ssl_conf_ca_chain(config, &authority, NULL);
  Must(mbedtls_ssl_conf_own_cert(config, &own, &key), "own certificate");
}

static void Configure(mbedtls_ssl_config* config, const char* cipher, char** login) {
  static int ciphers[2];
  mbedtls_ssl_config_init(config);
  Must(mbedtls_ssl_config_defaults(config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM,
                                   MBEDTLS_SSL_PRESET_DEFAULT),
       "defaults");
#if MBEDTLS_VERSION_MAJOR >= 3
  Must(psa_crypto_init(), "crypto");
  mbedtls_ssl_conf_max_tls_version(config, MBEDTLS_SSL_VERSION_TLS1_2);
#endif
  mbedtls_ssl_conf_rng(config, Random, NULL);
  mbedtls_ssl_conf_session_tickets(config, MBEDTLS_SSL_SESSION_TICKETS_DISABLED);
  ciphers[0] = mbedtls_ssl_get_ciphersuite_id(cipher);
  if (*cipher != '\0') mbedtls_ssl_conf_ciphersuites(config, ciphers);
  if (strcmp(login[0], "certificate") == 0) {
    UseCertificate(config, login + 1);
  } else {
    Must(mbedtls_ssl_conf_psk(config, (unsigned char*)login[2], strlen(login[2]),
                              (unsigned char*)login[1], strlen(login[1])),
         "psk");
  }
}

static void ShakeHands(mbedtls_ssl_context* ssl, const char* session_file) {
  static mbedtls_ssl_session before, after;
  static unsigned char saved[16384];
  FILE* file = fopen(session_file, "rb");
  if (file != NULL) {
    Must(mbedtls_ssl_session_load(&before, saved, fread(saved, 1, sizeof saved, file)), "load");
    Must(mbedtls_ssl_set_session(ssl, &before), "set session");
    fclose(file);
  }
  Must(mbedtls_ssl_handshake(ssl), "handshake");
  size_t size = 0;
  Must(mbedtls_ssl_get_session(ssl, &after), "get session");
  Must(mbedtls_ssl_session_save(&after, saved, sizeof saved, &size), "save");
  file = fopen(session_file, "wb");
  Must(file != NULL && fwrite(saved, 1, size, file) == size ? fclose(file) : -1, "write");
  puts(memcmp(before.master, after.master, sizeof after.master) == 0 ? "resumed" : "full");
  fflush(stdout);
}

// Ends without close_notify, like a device that loses its network.
static void Copy(mbedtls_ssl_context* ssl, int broker) {
  static unsigned char buffer[16384];
  struct pollfd ends[] = {{0, POLLIN, 0}, {broker, POLLIN, 0}};
  while (poll(ends, 2, -1) > 0) {
    if (ends[0].revents != 0) {
      const ssize_t got = recv(0, buffer, 1024, 0);
      if (got <= 0 || mbedtls_ssl_write(ssl, buffer, got) != got) return;
    }
    if (ends[1].revents != 0) {
      const int got = mbedtls_ssl_read(ssl, buffer, sizeof buffer);
      if (got <= 0 || send(0, buffer, got, MSG_NOSIGNAL) != got) return;
    }
  }
}

int main(int count, char** arguments) {
  if (count < 7) return 2;
  mbedtls_ssl_config config;
  mbedtls_ssl_context ssl;
  mbedtls_net_context net;
  Configure(&config, arguments[3], arguments + 4);
  mbedtls_ssl_init(&ssl);
  Must(mbedtls_ssl_setup(&ssl, &config), "setup");
  Must(mbedtls_ssl_set_hostname(&ssl, "localhost"), "host name");
  Must(mbedtls_net_connect(&net, "127.0.0.1", arguments[1], MBEDTLS_NET_PROTO_TCP), "connect");
  mbedtls_ssl_set_bio(&ssl, &net, mbedtls_net_send, ReceiveAndMeasure, NULL);
  ShakeHands(&ssl, arguments[2]);
  Copy(&ssl, net.fd);
  printf("%zu\n", largest_record);
  return 0;
}
