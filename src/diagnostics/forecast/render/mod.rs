//! What would happen if: the sentences, the page, and the same for programs.

mod json;
mod text;

pub use self::json::render_forecast_json;
pub use self::text::{ForecastText, render_forecast_page};
