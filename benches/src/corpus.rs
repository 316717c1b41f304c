//! Generated texts whose words are as unevenly frequent as those of a language (Zipf's law).

use raft_core::testing::Random;

/// Number of different words.
const VOCABULARY: usize = 100_000;

/// Source of texts in one script.
#[derive(Debug)]
pub struct Corpus {
    /// Words, the most frequent first.
    words: Vec<String>,
    separator: &'static str,
    random: Random,
}

impl Corpus {
    /// Returns words of Latin letters, a few with accents, with spaces between them.
    pub fn latin() -> Corpus {
        Self::new(&"eaosrnidlctumpbgvyqhfzjxkwéñ".chars().collect::<Vec<_>>(), 10, " ")
    }

    /// Returns words of 6,000 Chinese characters, without spaces.
    pub fn han() -> Corpus {
        Self::new(&('一'..).take(6000).collect::<Vec<_>>(), 2, "")
    }

    /// Returns words of Thai letters, without spaces.
    pub fn thai() -> Corpus {
        Self::new(&('ก'..='ฮ').collect::<Vec<_>>(), 8, "")
    }

    /// Returns a text with this number of words.
    pub fn text(&mut self, words: u64) -> String {
        let words = (0..words).map(|_| self.words[rank(&mut self.random, VOCABULARY)].as_str());
        words.collect::<Vec<_>>().join(self.separator)
    }

    fn new(alphabet: &[char], longest: u64, separator: &'static str) -> Corpus {
        let mut random = Random::new(1);
        let mut word = |at: usize| {
            // Frequent words are short.
            let usual = longest * u64::from(at.ilog2()) / u64::from(VOCABULARY.ilog2() + 1);
            let length = usual + 1 + random.below(2);
            (0..length).map(|_| alphabet[rank(&mut random, alphabet.len())]).collect()
        };
        Corpus { words: (1..=VOCABULARY).map(&mut word).collect(), separator, random }
    }
}

/// Draws a number below `bound`, with a probability that is inverse to its size.
fn rank(random: &mut Random, bound: usize) -> usize {
    let fraction = random.below(1 << 32) as f64 / (1_u64 << 32) as f64;
    (2.0 * (bound as f64 / 2.0 + 1.0).powf(fraction)) as usize - 2
}
