use super::*;
use crate::tls::Pair;

#[test]
fn an_offer_stays_good_across_each_renewal_and_no_certificate_is_shown_near_its_end() {
    let (certificates, began_s) = (Certificates::new("[::1]:7700", None).unwrap(), now_s());
    let (mut offered, mut shown) = (certificates.hashes(), Vec::new());
    for now_s in (0..40).map(|day| began_s + day * DAY_S) {
        let own = certificates.own(now_s).clone();
        assert!(offered.contains(&own[0].hash));
        let ends_s = rookery_gossip::certificate_ends_s(own[0].key.end_entity_cert().unwrap()).unwrap();
        assert!((now_s + MARGIN_S..=now_s + 9 * DAY_S).contains(&ends_s));
        shown.push(own[0].hash.clone());
        offered = own.map(|own| own.hash).into();
    }
    shown.dedup();
    assert_eq!(shown.len(), 8);
}

#[test]
fn after_a_jump_of_the_clock_in_either_direction_the_certificate_is_valid() {
    let certificates = Certificates::new("game.example:443", None).unwrap();
    for now_s in [now_s() + 100 * DAY_S, now_s() - 100 * DAY_S] {
        assert!(certificates.own(now_s)[0].shown.contains(&now_s));
    }
}

#[test]
fn the_operators_certificate_serves_while_it_is_valid_for_the_advertised_host() {
    let pair = |name: &str, until_year| {
        let (mut params, key) = (
            rcgen::CertificateParams::new([name.to_owned()]).unwrap(),
            rcgen::KeyPair::generate().unwrap(),
        );
        params.not_after = rcgen::date_time_ymd(until_year, 1, 1);
        Pair::read(
            params.self_signed(&key).unwrap().pem().as_bytes(),
            key.serialize_pem().as_bytes(),
        )
        .unwrap()
    };
    let resolver = CertificateResolver::new(&pair("*.game.example", 2999));
    let hashes = |address| {
        Certificates::new(address, Some(Arc::clone(&resolver)))
            .unwrap()
            .hashes()
            .len()
    };
    assert_eq!(
        ["a.game.example:7700", "other.example:7700", "192.0.2.1:7700"].map(hashes),
        [0, 2, 2]
    );
    resolver.replace(&pair("*.game.example", 2001));
    assert_eq!(hashes("a.game.example:7700"), 2);
}
