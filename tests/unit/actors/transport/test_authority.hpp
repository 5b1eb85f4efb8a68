// Issues certificates for links.
#pragma once

#include "temporary_directory.hpp"

#include "synod/actors/transport/certificates.hpp"
#include "synod/actors/transport/link_handshake.hpp"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

namespace synod::test {

class test_authority {
public:
  static constexpr const char* node_usages = "serverAuth,clientAuth";

  test_authority() { write("ca.crt", sign("authority", key_.get(), {{NID_basic_constraints, "CA:TRUE"}}).get(), nullptr); }

  /// Returns the keys of a process of the cluster "test". `names` is a list such as "DNS:a,DNS:b".
  std::shared_ptr<cluster_keys> keys_for(const std::string& names, const std::string& usages = node_usages,
                                         std::vector<std::string> secrets = {}) const {
    auto key = new_key();
    write("node.pem", sign("holder", key.get(), {{NID_subject_alt_name, names}, {NID_ext_key_usage, usages}}).get(), key.get());
    cluster config;
    config.name = "test";
    config.secrets = std::move(secrets);
    config.node_tls = {directory_.path() / "node.pem", directory_.path() / "node.pem", directory_.path() / "ca.crt", true};
    auto context = load_certificates(tls_side::accepts, *config.node_tls).value();
    link_handshake::prepare(context);
    auto keys = std::make_shared<cluster_keys>(config);
    keys->replace_certificates(context);
    return keys;
  }

private:
  using key_ptr = std::unique_ptr<EVP_PKEY, void (*)(EVP_PKEY*)>;
  using certificate_ptr = std::unique_ptr<X509, void (*)(X509*)>;

  static key_ptr new_key() { return {::EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"), &::EVP_PKEY_free}; }

  static void set_name(X509_NAME* name, const char* text) {
    ::X509_NAME_add_entry_by_NID(name, NID_commonName, MBSTRING_ASC, reinterpret_cast<const unsigned char*>(text), -1, -1, 0);
  }

  certificate_ptr sign(const char* subject, EVP_PKEY* key, const std::map<int, std::string>& extensions) const {
    certificate_ptr made{::X509_new(), &::X509_free};
    ::X509_set_version(made.get(), X509_VERSION_3);
    ::X509_gmtime_adj(::X509_getm_notBefore(made.get()), -86400);
    ::X509_gmtime_adj(::X509_getm_notAfter(made.get()), 30L * 86400);
    set_name(::X509_get_subject_name(made.get()), subject);
    set_name(::X509_get_issuer_name(made.get()), "authority");
    ::X509_set_pubkey(made.get(), key);
    for (auto& [id, value] : extensions) {
      auto* extension = ::X509V3_EXT_conf_nid(nullptr, nullptr, id, value.c_str());
      ::X509_add_ext(made.get(), extension, -1);
      ::X509_EXTENSION_free(extension);
    }
    ::X509_sign(made.get(), key_.get(), nullptr);
    return made;
  }

  void write(const char* file, X509* certificate, EVP_PKEY* key) const {
    const std::unique_ptr<BIO, int (*)(BIO*)> out{::BIO_new_file((directory_.path() / file).c_str(), "w"), &::BIO_free};
    ::PEM_write_bio_X509(out.get(), certificate);
    if (key)
      ::PEM_write_bio_PrivateKey(out.get(), key, nullptr, nullptr, 0, nullptr, nullptr);
  }

  temporary_directory directory_;
  key_ptr key_ = new_key();
};

} // namespace synod::test
